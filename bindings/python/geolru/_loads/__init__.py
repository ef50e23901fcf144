"""Decides where and when a loader runs, and turns its result into an entry."""
