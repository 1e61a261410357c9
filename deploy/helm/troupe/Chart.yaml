apiVersion: v2
name: troupe
description: A distributed runtime for durable workers
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0"
