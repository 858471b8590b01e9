// Encrypts those files of a database that hold keys or values: sorted files, logs and manifests.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>

namespace kvd::raft {

// Gives `base` itself unless the process encrypts: see proto/foundation/encryption/file_cipher.h.
std::shared_ptr<rocksdb::FileSystem> EncryptFiles(const std::shared_ptr<rocksdb::FileSystem>& base);

}  // namespace kvd::raft
