// The methods of Maintenance that read all keys: Snapshot, Hash and HashKV.
#include <openssl/evp.h>

#include "etcd/cluster.pb.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/timestamp.h"
#include "server/etcd/api/services.h"
#include "server/etcd/requests/check_request.h"

namespace kvd::etcd {
namespace {

// A page's keys and their leases stay within the limits of a LoadRequest.
constexpr int64_t kCopiedRowsMax = 4'000;

// The file's format is in proto/etcd/import.proto.
class SnapshotStream : public Exchange {
 public:
  using Exchange::Exchange;

  void OnDrained() override {
    if (waits_for_room_ && HasRoom() && std::exchange(waits_for_room_, false)) ReadPage();
  }

 private:
  // The leases are listed after the first page has fixed the revision, so that none is too young.
  void Handle() override {
    EVP_DigestInit_ex(sha256_.get(), EVP_sha256(), nullptr);
    pages_ =
        std::make_shared<Pages>(&api().client(), AllKeys(0), Freshness::kBestAvailable, ticket());
    pages_->Next(kCopiedRowsMax, OrEnd(shared_from_this(), [this](wire::EtcdAnswer& answer) {
                   auto first = std::make_shared<wire::EtcdAnswer>(std::move(answer));
                   ListLeases(&api().client(), Freshness::kBestAvailable,
                              [self = Share(this), first](const auto& status, const auto& leases) {
                                if (!status.ok()) return self->End(status);
                                self->SendLeases(leases);
                                self->SendPage(first->mutable_page());
                              });
                 }));
  }

  void SendLeases(const LeaseList& leases) {
    leases_ = leases;
    unsent_ = "kvd-etcd-snapshot-1\n";
    v1::LoadRequest frame;
    for (const auto& [id, ttl_s] : leases) {
      AddLease(id, ttl_s, &frame);
      if (frame.leases_size() == kCopiedRowsMax) SendFrame(&frame);
    }
    SendFrame(&frame);
  }

  static void AddLease(int64_t id, int64_t ttl_s, v1::LoadRequest* frame) {
    pb::LeaseGrantRequest* lease = frame->add_leases();
    lease->set_id(id);
    lease->set_ttl(ttl_s);
  }

  void ReadPage() {
    absl::Status allowed = Readmit(request<Message>());
    if (!allowed.ok()) return End(allowed);
    pages_->Next(kCopiedRowsMax, OrEnd(shared_from_this(), [this](wire::EtcdAnswer& answer) {
                   SendPage(answer.mutable_page());
                 }));
  }

  // etcd's keys expire only through leases. So a key with a TTL of kvd's own API gets a lease for
  // its remaining time: it must not become permanent.
  void ConvertExpiries(wire::EtcdAnswer::Page* page, v1::LoadRequest* frame) {
    const uint64_t now_ms = api().client().loop()->WallMillis();
    for (const auto& [index, end_ms] : page->expiries()) {
      if (index >= static_cast<uint32_t>(page->kvs_size())) continue;
      auto left_s = static_cast<int64_t>((std::max(end_ms, now_ms) - now_ms + 999) / 1000);
      int64_t ttl_s = std::max(left_s, kLeaseSecondsMin);
      // Differs between snapshots, since an import keeps a lease that exists.
      auto id =
          static_cast<int64_t>(uint64_t{0x7f} << 56 |
                               (page->timestamp() >> kTimestampCounterBits & 0xffffff) << 32) +
          ttl_s;
      if (leases_.emplace(id, ttl_s).second) AddLease(id, ttl_s, frame);
      page->mutable_kvs(static_cast<int>(index))->set_lease(id);
    }
  }

  void SendPage(wire::EtcdAnswer::Page* page) {
    v1::LoadRequest frame;
    ConvertExpiries(page, &frame);
    for (mvccpb::KeyValue& kv : *page->mutable_kvs()) {
      // A lease that has ended since the revision ends soon after a restore, too.
      if (kv.lease() != 0 && leases_.emplace(kv.lease(), kLeaseSecondsMin).second)
        AddLease(kv.lease(), kLeaseSecondsMin, &frame);
      frame.add_events()->mutable_kv()->Swap(&kv);
    }
    if (!frame.events().empty()) SendFrame(&frame);
    if (pages_->done()) return SendTrailer();
    waits_for_room_ = !HasRoom();
    if (!waits_for_room_) ReadPage();
  }

  void SendFrame(v1::LoadRequest* frame) {
    frame->set_revision(pages_->revision());
    Writer(&unsent_).Fixed32(static_cast<uint32_t>(frame->ByteSizeLong()));
    unsent_ += frame->SerializeAsString();
    frame->Clear();
    Flush();
  }

  // A blob stays below the 4 MiB that gRPC's clients take by default.
  void Flush() {
    constexpr size_t kBlobBytes = 1 << 20;
    EVP_DigestUpdate(sha256_.get(), unsent_.data(), unsent_.size());
    bytes_ += unsent_.size();
    for (size_t at = 0; at < unsent_.size(); at += kBlobBytes) {
      pb::SnapshotResponse response;
      response.set_remaining_bytes(unsent_.size() - at);
      response.set_blob(unsent_.substr(at, kBlobBytes));
      Send(&response, pages_->revision());
    }
    unsent_.clear();
  }

  void SendTrailer() {
    constexpr size_t kBlockBytes = 512, kSha256Bytes = 32;
    Writer(&unsent_).Fixed32(0);
    unsent_.append((kBlockBytes - (bytes_ + unsent_.size()) % kBlockBytes) % kBlockBytes, '\0');
    Flush();
    pb::SnapshotResponse response;
    response.mutable_blob()->resize(kSha256Bytes);
    EVP_DigestFinal_ex(sha256_.get(),
                       reinterpret_cast<unsigned char*>(response.mutable_blob()->data()), nullptr);
    Answer(&response, pages_->revision());
  }

  std::shared_ptr<Pages> pages_;
  LeaseList leases_;  // that are in the file
  std::string unsent_;
  size_t bytes_ = 0;  // sent
  std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> sha256_{EVP_MD_CTX_new(), EVP_MD_CTX_free};
  bool waits_for_room_ = false;
};

// Goes on with the CRC-32C of the keys, each with its revisions, lease and value.
void HashPages(const std::shared_ptr<Pages>& pages, uint32_t before, const ExchangePtr& x,
               const std::function<void(uint32_t)>& done) {
  pages->Next(kCopiedRowsMax, OrEnd(x, [pages, before, x, done](wire::EtcdAnswer& answer) {
                uint32_t hash = before;
                for (const auto& kv : answer.page().kvs())
                  hash = Crc32c(kv.SerializeAsString(), hash);
                pages->done() ? done(hash) : HashPages(pages, hash, x, done);
              }));
}

void OnHash(const pb::HashRequest&, const ExchangePtr& x) {
  auto pages =
      std::make_shared<Pages>(&x->api().client(), AllKeys(0), Freshness::kStale, x->ticket());
  HashPages(pages, 0, x, [x, pages](uint32_t hash) {
    pb::HashResponse response;
    response.set_hash(hash);
    x->Answer(&response, pages->revision());
  });
}

void OnHashKv(const pb::HashKVRequest& request, const ExchangePtr& x) {
  KeyspaceClient* client = &x->api().client();
  auto hash_keys = [&request, client, x](wire::EtcdAnswer& now) {
    auto pages = std::make_shared<Pages>(client, AllKeys(request.revision()), Freshness::kStale,
                                         x->ticket());
    HashPages(pages, 0, x, [x, pages, compacted = now.status().compact_revision()](uint32_t hash) {
      pb::HashKVResponse response;
      response.set_hash(hash);
      response.set_compact_revision(compacted);
      int64_t requested = x->request<pb::HashKVRequest>().revision();
      response.set_hash_revision(requested > 0 ? requested : pages->revision());
      x->Answer(&response, pages->revision());
    });
  };
  client->Read({}, Freshness::kLinearizable, OrEnd(x, hash_keys));
}

}  // namespace

void ServeCopies(Api* api) {
  api->ServeStream<SnapshotStream>("etcdserverpb.Maintenance.Snapshot");
  api->Serve<pb::HashRequest>("etcdserverpb.Maintenance.Hash", OnHash);
  api->Serve<pb::HashKVRequest>("etcdserverpb.Maintenance.HashKV", OnHashKv);
}

}  // namespace kvd::etcd
