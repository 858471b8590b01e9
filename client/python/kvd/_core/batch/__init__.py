"""Bulk changes and jobs."""
