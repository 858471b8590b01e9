#include "server/grpc/auth/relayed_peer.h"

#include "proto/foundation/encoding/codec.h"
#include "server/auth/secrets.h"

namespace kvd::service {
namespace {

constexpr char kRelayField[] = "kvd-relayed-peer-bin";

const std::string& RelaySecret() {
  static const auto* const secret = new std::string(acl::SecretBytes(32));
  return *secret;
}

}  // namespace

void RelayPeer(const Peer& peer, grpc::ClientContext* context) {
  std::string bytes;
  Writer writer(&bytes);
  for (const auto* text : {&RelaySecret(), &peer.address, &peer.certified, &peer.token})
    writer.Bytes(*text);
  for (bool flag : {peer.tls, peer.needs_name}) writer.Byte(flag ? 1 : 0);
  context->AddMetadata(kRelayField, bytes);
}

std::optional<Peer> RelayedPeer(const grpc::ServerContext& context) {
  auto field = context.client_metadata().find(kRelayField);
  if (field == context.client_metadata().end()) return std::nullopt;
  Reader reader(std::string_view(field->second.data(), field->second.size()));
  if (!acl::SameSecret(reader.Bytes(), RelaySecret())) return std::nullopt;
  Peer peer;
  for (std::string* text : {&peer.address, &peer.certified, &peer.token}) *text = reader.Bytes();
  for (bool* flag : {&peer.tls, &peer.needs_name}) *flag = reader.Byte() != 0;
  return peer;
}

}  // namespace kvd::service
