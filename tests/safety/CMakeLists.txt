# Rules against silent loss, on real stores: after a slip, an outage, or a return to older data.
kvd_python_tests(destructive history_identity namesakes overdue)
