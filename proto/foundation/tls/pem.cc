#include "proto/foundation/tls/pem.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <cstring>
#include <ctime>
#include <fstream>

#include "absl/strings/str_cat.h"

namespace kvd::tls {
namespace {

Bio BioOf(const std::string& text) {
  return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

// OpenSSL would ask the terminal.
int NoPassphrase(char*, int, int, void*) { return -1; }

}  // namespace

absl::StatusOr<std::string> ReadSmallFile(const std::string& path) {
  constexpr size_t kBytesMax = 1 << 20;
  std::ifstream in(path, std::ios::binary);
  std::string text;
  for (char piece[4096]; in && text.size() <= kBytesMax;)
    text.append(piece, static_cast<size_t>(in.read(piece, sizeof piece).gcount()));
  if (text.size() > kBytesMax) return absl::InvalidArgumentError(path + " is larger than 1 MiB");
  if (in.eof()) return text;
  return absl::InvalidArgumentError(absl::StrCat(path, " cannot be read: ", std::strerror(errno)));
}

absl::StatusOr<std::string> ReadSecret(const std::string& path) {
  auto text = ReadSmallFile(path);
  if (!text.ok()) return text;
  if (text->starts_with("\xff\xfe") || text->starts_with("\xfe\xff"))
    return absl::InvalidArgumentError(path + " is UTF-16: save it as UTF-8");
  if (text->starts_with("\xef\xbb\xbf")) text->erase(0, 3);
  std::string line = text->substr(0, text->find_first_of("\r\n"));
  if (line.empty()) return absl::InvalidArgumentError(path + " has an empty first line");
  return line;
}

std::vector<Certificate> ParseCertificates(const std::string& pem) {
  std::vector<Certificate> all;
  Bio in = BioOf(pem);
  while (X509* next = PEM_read_bio_X509(in.get(), nullptr, NoPassphrase, nullptr))
    all.emplace_back(next);
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) all.clear();
  ERR_clear_error();
  return all;
}

Key ParseKey(const std::string& pem) {
  Key key(PEM_read_bio_PrivateKey(BioOf(pem).get(), nullptr, NoPassphrase, nullptr));
  ERR_clear_error();
  return key;
}

int64_t EndOf(const X509* certificate) {
  std::tm time = {};
  return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) == 1 ? timegm(&time) : 0;
}

}  // namespace kvd::tls
