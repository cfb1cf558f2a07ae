apiVersion: v2
name: trunkline
description: Amazon SQS on your own PostgreSQL
type: application
version: 0.13.1
appVersion: 0.13.1
kubeVersion: ">=1.25.0-0"
