#include "server/daemon/identity/file_writer.h"

#include <spdlog/spdlog.h>

#include <string>
#include <utility>

namespace kvd::server {

void FileWriter::Write(std::function<absl::Status()> write, Done done) {
  worker_.Run(MakeJob([loop = loop_, write = std::move(write), done = std::move(done)] {
    absl::Status status = write();
    if (!status.ok()) spdlog::error("{}", std::string(status.message()));
    if (done) loop->Post([done, written = status.ok()] { done(written); });
  }));
}

void FileWriter::ChangeIdentity(std::function<void(StoreIdentity&)> change, Done done) {
  changes_.push_back({std::move(change), std::move(done)});
  if (changes_.size() == 1) WriteFirstChange();
}

void FileWriter::WriteFirstChange() {
  DataDirectory* directory = files_->directory_.get();
  StoreIdentity identity = directory->identity();
  changes_.front().apply(identity);
  Write([directory, identity] { return directory->Write(identity); },
        [this, directory, identity](bool written) {
          if (written) directory->NoteWritten(identity);
          Done done = std::move(changes_.front().done);
          changes_.pop_front();
          if (!changes_.empty()) WriteFirstChange();
          if (done) done(written);
        });
}

void FileWriter::SavePeers(const Peers& peers) {
  if (saving_peers_ || (files_->peers_ && FormatPeers(*files_->peers_) == FormatPeers(peers)))
    return;
  saving_peers_ = true;
  Write([directory = files_->directory_.get(), peers] { return directory->SavePeers(peers); },
        [this, peers](bool written) {
          saving_peers_ = false;
          if (written) files_->peers_ = peers;
        });
}

}  // namespace kvd::server
