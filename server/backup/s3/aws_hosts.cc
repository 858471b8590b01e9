#include "server/backup/s3/aws_hosts.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace kvd::backup::s3 {
namespace {

struct Partition {
  const char* region_prefix;
  const char* domain;
  const char* dual_stack_domain;  // of the services other than S3
};

constexpr Partition kPartitions[] = {{"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
                                     {"eu-isoe-", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"},
                                     {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
                                     {"us-iso-", "c2s.ic.gov", "api.aws.ic.gov"},
                                     {"us-isob-", "sc2s.sgov.gov", "api.aws.scloud"},
                                     {"us-isof-", "csp.hci.ic.gov", "api.aws.hci.ic.gov"},
                                     {"", "amazonaws.com", "api.aws"}};

const Partition& PartitionOf(const std::string& region) {
  return *std::ranges::find_if(kPartitions, [&region](const Partition& one) {
    return region.starts_with(one.region_prefix);
  });
}

}  // namespace

std::string S3Host(const std::string& region, HostVariant variant) {
  const char* stack = variant.dual_stack ? ".dualstack." : ".";
  const char* domain = PartitionOf(region).domain;
  if (variant.accelerate && !variant.fips) return absl::StrCat("s3-accelerate", stack, domain);
  return absl::StrCat(variant.fips ? "s3-fips" : "s3", stack, region, ".", domain);
}

std::string StsHost(const std::string& region, HostVariant variant) {
  const Partition& partition = PartitionOf(region);
  // GovCloud's ordinary endpoints are its FIPS endpoints.
  const bool fips = variant.fips && (variant.dual_stack || !region.starts_with("us-gov-"));
  return absl::StrCat(fips ? "sts-fips." : "sts.", region, ".",
                      variant.dual_stack ? partition.dual_stack_domain : partition.domain);
}

}  // namespace kvd::backup::s3
