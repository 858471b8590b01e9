apiVersion: v2
name: kvd
description: A sharded, strongly consistent key-value database
version: 0.5.0
appVersion: 0.5.0
