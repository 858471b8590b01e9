// Fetches temporary credentials from STS, a container's agent or the instance metadata service.
#pragma once

#include <atomic>
#include <string>

#include "absl/time/time.h"
#include "server/backup/s3/credential_plan.h"
#include "server/backup/s3/endpoint.h"
#include "server/backup/s3/service_client.h"

namespace kvd::backup::s3 {

struct TemporaryCredentials {
  Credentials keys;
  absl::Duration lifetime;
};

// The address of a container's agent. Without TLS, its token goes only to a loopback address or to
// the fixed addresses of ECS and EKS. Pure.
absl::StatusOr<std::string> ContainerAgentUrl(const Settings& environment);

// Thread-safe.
class CredentialServices {
 public:
  CredentialServices(const Profile& profile, const Endpoint& bucket,
                     const std::atomic<bool>* stopping);

  // Blocks. Errors have the codes of ServiceClient, and contain no credential.
  absl::StatusOr<TemporaryCredentials> Fetch(const CredentialPlan& plan);

 private:
  // The request is signed with `keys`, unless there is a file with a web identity token.
  absl::StatusOr<TemporaryCredentials> AssumeRole(Settings parameters, const Credentials& keys,
                                                  const std::string& token_file);
  absl::StatusOr<TemporaryCredentials> AskContainerAgent();
  absl::StatusOr<TemporaryCredentials> AskInstance();

  const Settings environment_;
  const absl::StatusOr<Endpoint> sts_endpoint_;
  const std::string instance_url_;
  ServiceClient sts_;
  ServiceClient local_;  // Never through the proxy.
};

}  // namespace kvd::backup::s3
