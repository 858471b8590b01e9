#include "proto/foundation/tls/tls_files.h"

#include <grpcpp/security/credentials.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <unistd.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/names/user_names.h"
#include "proto/foundation/tls/openssl_lifetime.h"
#include "proto/foundation/tls/pem.h"

namespace kvd::tls {
namespace {

// The first 8 bytes of the SHA-256 of the public key, which a renewal of a CA keeps.
uint64_t KeyHashOf(const X509* certificate) {
  unsigned char digest[EVP_MAX_MD_SIZE] = {};
  X509_pubkey_digest(certificate, EVP_sha256(), digest, nullptr);
  uint64_t hash = 0;
  for (size_t i = 0; i < sizeof hash; ++i) hash = hash << 8 | digest[i];
  return hash;
}

// Each of these gives what is wrong, beginning with a file's name; empty if nothing is.

std::string VerifyChain(int purpose, Material* material) {
  SSL_CTX* context = material->context.get();
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, &intermediates);
  std::unique_ptr<X509_STORE_CTX, Free<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
  X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context),
                      SSL_CTX_get0_certificate(context), intermediates);
  X509_STORE_CTX_set_purpose(check.get(), purpose);
  if (X509_verify_cert(check.get()) != 1) {
    return absl::StrCat("tls.crt is not a valid ",
                        purpose == X509_PURPOSE_SSL_SERVER ? "server" : "client",
                        " certificate of ca.crt: ",
                        X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())));
  }
  STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(check.get());
  material->end_s = INT64_MAX;
  material->chain_keys.clear();
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    material->end_s = std::min(material->end_s, EndOf(sk_X509_value(chain, i)));
    // A self-signed certificate is its own CA.
    if (i > 0 || sk_X509_num(chain) == 1)
      material->chain_keys.push_back(KeyHashOf(sk_X509_value(chain, i)));
  }
  return "";
}

std::string CheckStore(const std::string& host, Material* material) {
  X509* own = SSL_CTX_get0_certificate(material->context.get());
  if (material->name != kStoreUser)
    return absl::StrCat("tls.crt has the common name ", Printable(material->name),
                        "; a store's must be ", kStoreUser);
  if (X509_check_ip_asc(own, host.c_str(), 0) != 1 &&
      X509_check_host(own, host.data(), host.size(), 0, nullptr) != 1)
    return absl::StrCat("tls.crt is not valid for ", host,
                        ", this store's advertised address: run kvctl cert issue --stores ", host);
  return VerifyChain(X509_PURPOSE_SSL_SERVER, material);
}

std::string UseCertificate(Material* material) {
  SSL_CTX* context = material->context.get();
  std::vector<Certificate> chain = ParseCertificates(material->certificate);
  if (chain.empty()) return "tls.crt contains no complete PEM certificate";
  Key key = ParseKey(material->key);
  if (key == nullptr) return "tls.key contains no unencrypted PEM private key";
  if (X509_check_private_key(chain[0].get(), key.get()) != 1)
    return "tls.key does not match tls.crt";
  if (SSL_CTX_use_certificate(context, chain[0].get()) != 1 ||
      SSL_CTX_use_PrivateKey(context, key.get()) != 1)
    return "tls.crt has a key or a signature that OpenSSL refuses as too weak";
  for (size_t i = 1; i < chain.size(); ++i) SSL_CTX_add1_chain_cert(context, chain[i].get());
  char name[256] = "";
  X509_NAME_get_text_by_NID(X509_get_subject_name(chain[0].get()), NID_commonName, name,
                            sizeof name);
  material->name = name;
  return VerifyChain(X509_PURPOSE_SSL_CLIENT, material);
}

// OpenSSL ends a chain at an intermediate CA only if that has explicit trust settings, and gRPC has
// no option for partial chains. Returns the certificate as PEM.
std::string MakeAnchor(X509* ca, const std::vector<Certificate>& all) {
  Bio out(BIO_new(BIO_s_mem()));
  auto issued = [ca](const Certificate& other) {
    return X509_check_issued(other.get(), ca) == X509_V_OK;
  };
  if (std::any_of(all.begin(), all.end(), issued)) {
    PEM_write_bio_X509(out.get(), ca);
  } else {
    for (int use : {NID_server_auth, NID_client_auth}) X509_add1_trust_object(ca, OBJ_nid2obj(use));
    PEM_write_bio_X509_AUX(out.get(), ca);
  }
  char* text = nullptr;
  auto bytes = static_cast<size_t>(BIO_get_mem_data(out.get(), &text));
  return {text, bytes};
}

std::string MakeContext(Material* material) {
  SSL_CTX* context = SSL_CTX_new(TLS_method());
  if (context == nullptr) return "ca.crt cannot be used: OpenSSL failed to initialise";
  material->context.reset(context, SSL_CTX_free);
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  // A resumed session would skip the check of the peer's certificate.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(context, 0);
  std::vector<Certificate> authorities = ParseCertificates(material->ca);
  for (const Certificate& ca : authorities) {
    material->anchors += MakeAnchor(ca.get(), authorities);
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), ca.get());
    material->trusted_keys.push_back(KeyHashOf(ca.get()));
  }
  return authorities.empty() ? "ca.crt contains no complete PEM certificate" : "";
}

}  // namespace

absl::StatusOr<std::shared_ptr<TlsFiles>> TlsFiles::Open(std::string directory,
                                                         std::string store_host) {
  DisableOpenSslCleanup();
  std::shared_ptr<TlsFiles> files(new TlsFiles(std::move(directory), std::move(store_host)));
  files->Reload();
  if (files->current() == nullptr) return absl::InvalidArgumentError(files->problem());
  return files;
}

absl::StatusOr<std::shared_ptr<const Material>> TlsFiles::Read() const {
  std::shared_ptr<const Material> old = current();
  auto next = std::make_shared<Material>();
  std::vector<std::pair<const char*, std::string*>> files = {{"/ca.crt", &next->ca}};
  bool certified = !store_host_.empty() || (old != nullptr && !old->key.empty()) ||
                   access((directory_ + "/tls.crt").c_str(), F_OK) == 0;
  if (certified)
    files.insert(files.end(), {{"/tls.crt", &next->certificate}, {"/tls.key", &next->key}});
  for (const auto& [name, text] : files) {
    auto read = ReadSmallFile(directory_ + name);
    if (!read.ok()) return read.status();
    *text = *std::move(read);
  }
  if (old != nullptr && old->ca == next->ca && old->certificate == next->certificate &&
      old->key == next->key)
    return old;
  std::string wrong = MakeContext(next.get());
  if (wrong.empty() && certified) wrong = UseCertificate(next.get());
  if (wrong.empty() && !store_host_.empty()) wrong = CheckStore(store_host_, next.get());
  ERR_clear_error();
  if (!wrong.empty()) return absl::InvalidArgumentError(absl::StrCat(directory_, "/", wrong));
  return next;
}

void TlsFiles::Reload() {
  auto read = Read();
  MutexLock lock(&mutex_);
  problem_ = std::string(read.status().message());
  if (read.ok()) current_ = *std::move(read);
}

std::string TlsFiles::problem() const {
  MutexLock lock(&mutex_);
  return problem_;
}

std::shared_ptr<const Material> TlsFiles::current() const {
  MutexLock lock(&mutex_);
  return current_;
}

std::shared_ptr<grpc::ChannelCredentials> TlsFiles::CredentialsFor(const std::string&) {
  // A store's loops must not wait for the disk: its main thread reloads.
  if (store_host_.empty()) Reload();
  auto material = current();
  return grpc::SslCredentials({material->anchors, material->key, material->certificate});
}

}  // namespace kvd::tls
