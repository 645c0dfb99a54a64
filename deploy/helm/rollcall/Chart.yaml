apiVersion: v2
name: rollcall
description: A cluster of Rollcall, the presence server
kubeVersion: ">=1.25.0-0"
# make packages sets both.
version: 0.0.0
appVersion: 0.0.0
