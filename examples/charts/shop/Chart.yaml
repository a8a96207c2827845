apiVersion: v2
name: shop
description: A web application with a database, an ingress, an autoscaler and a custom resource.
version: 1.0.0
appVersion: v1
kubeVersion: ">=1.25.0-0"
