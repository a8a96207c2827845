# Two copies of one base in one namespace: each refers to its own objects.
resources: [../production, ../staging]
namePrefix: eu-
