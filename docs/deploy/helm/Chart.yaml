apiVersion: v2
name: holdfast
description: A distributed lock service, replicated with Raft
type: application
version: 0.7.0
appVersion: "0.7.0"
