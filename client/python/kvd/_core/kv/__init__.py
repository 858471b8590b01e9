"""Keys, scans, watches, leases and transactions."""
