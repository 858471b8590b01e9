#include "raft/rocks/encrypted_files.h"

#include <rocksdb/env_encryption.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "proto/foundation/encryption/file_cipher.h"
#include "raft/rocks/log_records.h"

namespace kvd::raft {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Status;

constexpr size_t kPrefixBytes = FileCipher::kHeaderBytes;

// RocksDB's own stream calls the cipher for each 16 bytes.
class CipherStream : public rocksdb::BlockAccessCipherStream {
 public:
  // Bytes from offset `end` on are left as they are.
  CipherStream(std::string_view header, uint64_t end) : cipher_(header), end_(end) {}
  size_t BlockSize() override { return 16; }
  Status Encrypt(uint64_t offset, char* data, size_t size) override {
    if (offset < end_) cipher_.Apply(offset, data, std::min<uint64_t>(size, end_ - offset));
    return Status::OK();
  }
  Status Decrypt(uint64_t offset, char* data, size_t size) override {
    return Encrypt(offset, data, size);
  }

 protected:
  void AllocateScratch(std::string&) override {}
  Status EncryptBlock(uint64_t, char*, char*) override { return Status::NotSupported(); }
  Status DecryptBlock(uint64_t, char*, char*) override { return Status::NotSupported(); }

 private:
  const FileCipher cipher_;
  const uint64_t end_;
};

bool IsManifest(std::string_view path) {
  return path.substr(path.rfind('/') + 1).starts_with("MANIFEST-");
}

bool IsEncrypted(std::string_view path) {
  return path.ends_with(".sst") || path.ends_with(".blob") || path.ends_with(".log") ||
         IsManifest(path);
}

// After a power loss a file can end in zeros that were never written. RocksDB skips them in a
// MANIFEST, but they would decrypt to a corrupt record. Returns the offset at which they begin. The
// ciphertext of the last record may end in zeros too, so the records are parsed.
uint64_t ZeroTailOf(std::string file) {
  size_t zeros = file.find_last_not_of('\0') + 1;
  if (zeros == file.size() || file.size() < kPrefixBytes) return UINT64_MAX;
  FileCipher(std::string_view(file).substr(0, kPrefixBytes))
      .Apply(kPrefixBytes, file.data() + kPrefixBytes, file.size() - kPrefixBytes);
  return std::max(zeros,
                  kPrefixBytes + EndOfLogRecords(std::string_view(file).substr(kPrefixBytes)));
}

// A file that a crash has left shorter than its header is empty.
uint64_t PlainSize(std::string_view path, uint64_t size) {
  return IsEncrypted(path) ? size - std::min(size, kPrefixBytes) : size;
}

template <class Encrypted, class File>
void Encipher(std::string_view header, std::unique_ptr<File>* file, uint64_t end = UINT64_MAX) {
  *file = std::make_unique<Encrypted>(std::move(*file), std::make_unique<CipherStream>(header, end),
                                      kPrefixBytes);
}

class CipherFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "kvd.CipherFileSystem"; }

  IOStatus NewWritableFile(const std::string& name, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file,
                           IODebugContext* dbg) override {
    IOStatus status = target()->NewWritableFile(name, options, file, dbg);
    if (!status.ok() || !IsEncrypted(name)) return status;
    std::string header = FileCipher::NewHeader();
    status = (*file)->Append(header, options.io_options, dbg);
    Encipher<rocksdb::EncryptedWritableFile>(header, file);
    return status;
  }
  // RocksDB reopens these files to sync or to truncate them, never to append: the key is not used.
  IOStatus ReopenWritableFile(const std::string& name, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* file,
                              IODebugContext* dbg) override {
    IOStatus status = target()->ReopenWritableFile(name, options, file, dbg);
    if (status.ok() && IsEncrypted(name))
      Encipher<rocksdb::EncryptedWritableFile>(FileCipher::NewHeader(), file);
    return status;
  }
  // To overwrite bytes would use their key stream twice. Ingestion does without.
  IOStatus NewRandomRWFile(const std::string&, const FileOptions&,
                           std::unique_ptr<rocksdb::FSRandomRWFile>*, IODebugContext*) override {
    return IOStatus::NotSupported();
  }
  IOStatus NewSequentialFile(const std::string& name, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file,
                             IODebugContext* dbg) override {
    IOStatus status = target()->NewSequentialFile(name, options, file, dbg);
    if (!status.ok() || !IsEncrypted(name)) return status;
    std::string manifest;
    if (IsManifest(name)) status = rocksdb::ReadFileToString(target(), name, &manifest);
    if (!status.ok()) return status;
    char room[kPrefixBytes];
    rocksdb::Slice header;
    status = (*file)->Read(kPrefixBytes, options.io_options, &header, room, dbg);
    Encipher<rocksdb::EncryptedSequentialFile>(header.ToStringView(), file,
                                               ZeroTailOf(std::move(manifest)));
    return status;
  }
  IOStatus NewRandomAccessFile(const std::string& name, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* dbg) override {
    IOStatus status = target()->NewRandomAccessFile(name, options, file, dbg);
    if (!status.ok() || !IsEncrypted(name)) return status;
    char room[kPrefixBytes];
    rocksdb::Slice header;
    status = (*file)->Read(0, kPrefixBytes, options.io_options, &header, room, dbg);
    Encipher<rocksdb::EncryptedRandomAccessFile>(header.ToStringView(), file);
    return status;
  }
  IOStatus GetFileSize(const std::string& name, const IOOptions& options, uint64_t* size,
                       IODebugContext* dbg) override {
    IOStatus status = target()->GetFileSize(name, options, size, dbg);
    if (status.ok()) *size = PlainSize(name, *size);
    return status;
  }
  IOStatus GetChildrenFileAttributes(const std::string& directory, const IOOptions& options,
                                     std::vector<rocksdb::FileAttributes>* files,
                                     IODebugContext* dbg) override {
    IOStatus status = target()->GetChildrenFileAttributes(directory, options, files, dbg);
    for (auto& file : *files) file.size_bytes = PlainSize(file.name, file.size_bytes);
    return status;
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> EncryptFiles(
    const std::shared_ptr<rocksdb::FileSystem>& base) {
  return EncryptsFiles() ? std::make_shared<CipherFileSystem>(base) : base;
}

}  // namespace kvd::raft
