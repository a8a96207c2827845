services: {a: {image: a, deploy: {labels: []}}}
