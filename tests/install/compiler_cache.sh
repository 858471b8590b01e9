# shellcheck shell=bash
# Makes a test script that sources this file compile through ccache, if it is installed. Paths below $work are cached as relative
# paths, so a new temporary directory still has hits. A source file is compiled again if it or any of its headers has changed.
export PATH=/usr/lib/ccache:$PATH CCACHE_BASEDIR=${work:?}
