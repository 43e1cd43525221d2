apiVersion: v2
name: katakv
description: A sharded, Raft-replicated key-value store that speaks the Redis protocol
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.25.0-0"
