apiVersion: v2
name: redis
description: One Redis, with the names, labels and Secret that Bitnami's chart gives to the release shop
version: 1.0.0
