apiVersion: v2
name: holdfast
description: A distributed lock service, replicated with Raft
type: application
version: 0.8.0
appVersion: "0.8.0"
