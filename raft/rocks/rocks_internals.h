// Whether kvd's own memtable (tree_memtable.h) and reader of SST files (direct_iterator.h) are
// used. Both rely on behaviour of RocksDB that is not documented, so they are limited to the
// versions from the oldest to the newest that passed their tests. Others get RocksDB's skip list
// and iterator, which are slower. The files on disk are the same.
#pragma once

#include <rocksdb/version.h>

#ifndef KVD_ROCKSDB_INTERNALS
#if ROCKSDB_MAJOR >= 7 && ROCKSDB_MAJOR <= 11
#define KVD_ROCKSDB_INTERNALS 1
#else
#define KVD_ROCKSDB_INTERNALS 0
#endif
#endif
