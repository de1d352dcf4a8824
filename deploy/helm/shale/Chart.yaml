apiVersion: v2
name: shale
description: S3-compatible object store that survives the loss of pods, nodes and their volumes
type: application
version: 0.15.0
appVersion: 0.15.0
kubeVersion: ">=1.25.0-0"
keywords: [s3, object-storage, storage]
