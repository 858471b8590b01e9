# The links and examples of the manual, and its generated reference pages.
kvd_python_tests(docs docs_checker reference)
