apiVersion: v2
name: troupe
description: A distributed runtime for durable workers
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.30.0-0"
