"""The benchmarks, in one module for each topic. run.py finds all of them."""
