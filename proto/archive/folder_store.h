// Backups in a folder of a local or a shared file system.
#pragma once

#include <string>
#include <utility>

#include "proto/archive/object_store.h"

namespace kvd::backup {

class FolderStore : public ObjectStore {
 public:
  // The folder `root`/`prefix`, where `prefix` is empty or ends with '/'. Folders below `root` are
  // created as needed. `root` is not, because it may be a missing mount.
  FolderStore(std::string root, std::string prefix)
      : root_(root.ends_with('/') ? std::move(root) : root + '/'), prefix_(std::move(prefix)) {}

  absl::Status Put(const std::string& name, std::string_view bytes) override {
    return Write(name, bytes, /*replaces=*/true);
  }
  absl::Status Create(const std::string& name, std::string_view bytes) override {
    return Write(name, bytes, /*replaces=*/false);
  }
  absl::StatusOr<std::string> Get(const std::string& name, uint64_t offset,
                                  uint64_t length) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& folder,
                                                const std::string& after) override;
  // A name that ends with '/' deletes an empty folder.
  absl::Status Delete(const std::vector<std::string>& names) override;
  std::string PathOf(const std::string& name) const override;

 private:
  absl::Status Write(const std::string& name, std::string_view bytes, bool replaces) const;
  // Creates the folders that contain the object.
  absl::Status CreateFolders(const std::string& name) const;
  // FAILED_PRECONDITION unless `root` is a folder.
  absl::Status CheckRoot() const;

  const std::string root_;  // ends with '/'
  const std::string prefix_;
};

}  // namespace kvd::backup
