// The host names of AWS's own S3 and STS, in each of its partitions. Pure.
#pragma once

#include <string>

namespace kvd::backup::s3 {

struct HostVariant {
  bool fips = false;
  bool dual_stack = false;
  bool accelerate = false;  // only S3 has it, and not with FIPS
};

std::string S3Host(const std::string& region, HostVariant variant);
std::string StsHost(const std::string& region, HostVariant variant);

}  // namespace kvd::backup::s3
