apiVersion: v2
name: geolru
description: The members of one region of a geolru cluster
version: 0.10.0
appVersion: 0.10.0
