"""Routing, retries and authentication."""
