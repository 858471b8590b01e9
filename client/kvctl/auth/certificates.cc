#include "client/kvctl/auth/certificates.h"

#include <arpa/inet.h>
#include <openssl/pem.h>
#include <openssl/rand.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/tls/pem.h"

namespace kvd::kvctl {
namespace {

bool IsIpAddress(const std::string& host) {
  in6_addr address = {};
  return inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

bool AddExtensions(const CertificateSubject& subject, X509* issuer, X509* made) {
  X509V3_CTX context = {};
  X509V3_set_ctx(&context, issuer, made, nullptr, nullptr, 0);
  auto add = [&](int nid, const char* value) {
    std::unique_ptr<X509_EXTENSION, tls::Free<X509_EXTENSION_free>> extension(
        X509V3_EXT_conf_nid(nullptr, &context, nid, value));
    return extension != nullptr && X509_add_ext(made, extension.get(), -1) == 1;
  };
  if (!add(NID_subject_key_identifier, "hash")) return false;
  if (issuer == made)
    return add(NID_basic_constraints, "critical,CA:TRUE") &&
           add(NID_key_usage, "critical,keyCertSign,cRLSign");
  std::string names;
  for (const std::string& host : subject.hosts)
    absl::StrAppend(&names, names.empty() ? "" : ",", IsIpAddress(host) ? "IP:" : "DNS:", host);
  return add(NID_authority_key_identifier, "keyid,issuer") &&
         add(NID_basic_constraints, "critical,CA:FALSE") &&
         add(NID_key_usage, "critical,digitalSignature") &&
         add(NID_ext_key_usage, names.empty() ? "clientAuth" : "serverAuth,clientAuth") &&
         (names.empty() || add(NID_subject_alt_name, names.c_str()));
}

bool Describe(const CertificateSubject& subject, X509* issuer, X509* made) {
  uint64_t serial = 0;
  return RAND_bytes(reinterpret_cast<unsigned char*>(&serial), sizeof serial) == 1 &&
         ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), serial) == 1 &&
         X509_set_version(made, X509_VERSION_3) == 1 &&
         X509_time_adj_ex(X509_getm_notBefore(made), -1, 0, nullptr) != nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(made), subject.days, 0, nullptr) != nullptr &&
         X509_NAME_add_entry_by_NID(X509_get_subject_name(made), NID_commonName, MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(subject.name.c_str()),
                                    -1, -1, 0) == 1 &&
         X509_set_issuer_name(made, X509_get_subject_name(issuer)) == 1 &&
         AddExtensions(subject, issuer, made);
}

std::string ContentOf(const tls::Bio& memory) {
  char* data = nullptr;
  auto size = static_cast<size_t>(BIO_get_mem_data(memory.get(), &data));
  return {data, size};
}

}  // namespace

absl::StatusOr<KeyPair> MakeCertificate(const CertificateSubject& subject, const KeyPair* ca) {
  std::vector<tls::Certificate> authorities;
  tls::Key ca_key;
  if (ca != nullptr) {
    // While a CA is replaced, ca.crt holds both.
    authorities = tls::ParseCertificates(ca->certificate);
    ca_key = tls::ParseKey(ca->key);
    std::erase_if(authorities, [&](const auto& one) {
      return ca_key == nullptr || X509_check_private_key(one.get(), ca_key.get()) != 1;
    });
    if (authorities.empty())
      return absl::InvalidArgumentError(
          "ca.key is not the unencrypted key of a certificate in ca.crt");
  }
  tls::Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  tls::Certificate made(X509_new());
  tls::Bio certificate_pem(BIO_new(BIO_s_mem())), key_pem(BIO_new(BIO_s_mem()));
  bool done = key != nullptr && X509_set_pubkey(made.get(), key.get()) == 1 &&
              Describe(subject, ca != nullptr ? authorities[0].get() : made.get(), made.get()) &&
              X509_sign(made.get(), ca != nullptr ? ca_key.get() : key.get(), EVP_sha256()) > 0 &&
              PEM_write_bio_X509(certificate_pem.get(), made.get()) == 1 &&
              PEM_write_bio_PrivateKey(key_pem.get(), key.get(), nullptr, nullptr, 0, nullptr,
                                       nullptr) == 1;
  if (!done)
    return absl::InternalError("OpenSSL could not create the certificate of " + subject.name);
  return KeyPair{ContentOf(certificate_pem), ContentOf(key_pem)};
}

absl::Status CheckHost(const std::string& host) {
  absl::string_view name = absl::StripPrefix(host, "*.");
  auto allowed = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
  };
  if (IsIpAddress(host) || (!name.empty() && name.size() <= 253 && name[0] != '.' &&
                            std::all_of(name.begin(), name.end(), allowed)))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      Printable(host) + " is neither a host name nor an IP address; specify it without a port");
}

}  // namespace kvd::kvctl
