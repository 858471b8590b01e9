// cert ca, cert issue.
#include <sys/stat.h>

#include <filesystem>
#include <map>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_replace.h"
#include "client/kvctl/auth/certificates.h"
#include "client/kvctl/common/context.h"
#include "proto/foundation/names/user_names.h"
#include "proto/foundation/runtime/durable_file.h"
#include "proto/foundation/tls/pem.h"

namespace kvd::kvctl {
namespace {

// Writes files that only their owner can read, and prints the directory.
void WritePrivate(const std::string& directory, const std::map<std::string, std::string>& files) {
  absl::Cleanup restore = [before = umask(S_IRWXG | S_IRWXO)] { umask(before); };
  std::error_code told_by_the_write;
  std::filesystem::create_directories(directory, told_by_the_write);
  for (const auto& [name, text] : files) {
    absl::Status written = ReplaceFile(directory, name, text);
    if (!written.ok()) throw Failure{written, kFileFailed};
  }
  std::cout << directory << "\n";
}

struct CertOptions {
  std::string directory;
  int days = 0;
  std::vector<std::string> stores, aliases, users;
};

void MakeAuthority(const CertOptions& options) {
  for (const char* name : {"/ca.key", "/ca.crt"}) {
    if (std::filesystem::exists(options.directory + name))
      throw Failure{absl::FailedPreconditionError(options.directory + name +
                                                  " exists: a new CA needs a new directory")};
  }
  KeyPair ca = OrFail(MakeCertificate({"kvd CA", {}, options.days}, nullptr));
  WritePrivate(options.directory, {{"ca.crt", ca.certificate}, {"ca.key", ca.key}});
}

void IssueCertificates(const CertOptions& options) {
  std::map<std::string, CertificateSubject> subjects;  // by directory
  for (const std::string& host : options.stores) {
    CertificateSubject subject{kStoreUser, options.aliases, options.days};
    subject.hosts.push_back(host);
    for (const std::string& name : subject.hosts) OrFail(CheckHost(name));
    subjects["/store-" + absl::StrReplaceAll(host, {{"*", "all"}})] = subject;
  }
  for (const std::string& user : options.users) {
    OrFail(CheckPlainUserName("--users", user));
    subjects["/user-" + user] = {user, {}, options.days};
  }
  if (subjects.empty())
    throw Failure{absl::InvalidArgumentError("specify --stores HOST,... or --users NAME,...")};
  KeyPair ca{OrFail(tls::ReadSmallFile(options.directory + "/ca.crt")),
             OrFail(tls::ReadSmallFile(options.directory + "/ca.key"))};
  for (const auto& [name, subject] : subjects) {
    KeyPair made = OrFail(MakeCertificate(subject, &ca));
    WritePrivate(
        options.directory + name,
        {{"ca.crt", ca.certificate}, {"tls.crt", made.certificate}, {"tls.key", made.key}});
  }
}

std::shared_ptr<CertOptions> AddCertOptions(CLI::App* command, int days) {
  auto options = std::make_shared<CertOptions>(CertOptions{.days = days});
  command->add_option("directory", options->directory, "The CA's directory")->required();
  command->add_option("--days", options->days, "Validity, in days")
      ->check(CLI::Range(1, 36'500))
      ->capture_default_str();
  return options;
}

}  // namespace

void AddCertCommands(CLI::App& app) {
  CLI::App* group =
      app.add_subcommand("cert", "Create a CA, and certificates for stores and users");
  group->require_subcommand(1);
  group->footer(
      "Example:\n  kvctl cert ca certs\n  kvctl cert issue certs --stores "
      "10.0.0.1,10.0.0.2,10.0.0.3 --users admin\n"
      "Each certs/store-HOST is a --tls-dir for kvd, each certs/user-NAME one for kvctl.\nUse a CA "
      "for one cluster only, and keep ca.key away from the stores.");
  CLI::App* ca = group->add_subcommand("ca", "Create the CA of a cluster");
  ca->callback([options = AddCertOptions(ca, 3650)] { MakeAuthority(*options); });
  CLI::App* issue =
      group->add_subcommand("issue", "Issue or renew certificates, and print their directories");
  auto options = AddCertOptions(issue, 365);
  auto* stores = issue
                     ->add_option("--stores", options->stores,
                                  "Host of each store, as in its --listen or --advertise")
                     ->delimiter(',');
  issue
      ->add_option("--aliases", options->aliases,
                   "Additional host names of all these stores, such as a load balancer")
      ->delimiter(',')
      ->needs(stores);
  issue->add_option("--users", options->users, "Names of users")->delimiter(',');
  issue->callback([options] { IssueCertificates(*options); });
}

}  // namespace kvd::kvctl
