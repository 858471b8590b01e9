// HOST:PORT as flags and clients are given it.
#include "proto/foundation/names/host_port.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace kvd {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

TEST(HostPort, IsReadAndWritten) {
  struct Case {
    const char* text;
    const char* host;
    uint16_t port;
  };
  for (const Case& c : {Case{"127.0.0.1:7480", "127.0.0.1", 7480}, Case{"[::1]:1", "::1", 1},
                        Case{"[fe80::1%eth0]:65535", "fe80::1%eth0", 65535},
                        Case{"7-up.example.org:80", "7-up.example.org", 80},
                        Case{"store_1:7480", "store_1", 7480}}) {
    auto parsed = ParseHostPort(c.text);
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->host, c.host);
    EXPECT_EQ(parsed->port, c.port);
    EXPECT_EQ(parsed->ToString(), c.text);
  }
}

TEST(HostPort, WhatIsNoneIsExplained) {
  struct Case {
    std::string text;
    const char* why;
  };
  for (const Case& c :
       {Case{"nowhere", "a port from 1 to 65535"}, Case{"host:", "a port from 1 to 65535"},
        Case{"host:0", "a port from 1 to 65535"}, Case{"host:65536", "a port from 1 to 65535"},
        Case{"host:+80", "a port from 1 to 65535"}, Case{"host:99999999999", "a port from 1 to"},
        Case{":7480", "the host is missing"}, Case{" host:7480", "whitespace"},
        Case{"host :7480", "whitespace"}, Case{"host:7480\n", "whitespace"},
        Case{"", "a port from 1"}, Case{"::1:7480", "in brackets, as in [::1]:7480"},
        Case{"[::1", "brackets must enclose"},
        Case{"[host]:7480", "brackets must enclose an IPv6 address"},
        Case{"[]:7480", "brackets must enclose"},
        Case{"http://host:7480", "a scheme or path is not allowed"},
        Case{std::string(300, 'h') + ":7480", "longer than 256 bytes"}}) {
    auto parsed = ParseHostPort(c.text);
    ASSERT_EQ(parsed.status().code(), absl::StatusCode::kInvalidArgument) << c.text;
    EXPECT_THAT(std::string(parsed.status().message()), StartsWith(c.text + " is not HOST:PORT"));
    EXPECT_THAT(std::string(parsed.status().message()), HasSubstr(c.why));
  }
}

TEST(HostPort, EveryAddressOfAMachineIsToldFromOne) {
  for (const char* any : {"0.0.0.0:1", "[::]:1", "[0:0::0]:1"})
    EXPECT_TRUE(ParseHostPort(any)->IsAnyAddress()) << any;
  for (const char* one : {"127.0.0.1:1", "[::1]:1", "host:1"})
    EXPECT_FALSE(ParseHostPort(one)->IsAnyAddress()) << one;
}

}  // namespace
}  // namespace kvd
