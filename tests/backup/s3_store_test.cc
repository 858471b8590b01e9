// The pure parts of the S3 backend, and the ObjectStore contract. The cases that need a server are
// skipped unless KVD_TEST_S3_BUCKET names a bucket; the AWS_* variables locate it. s3_store_test.py
// runs them against a mock.
#include "server/backup/s3/s3_store.h"

#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <random>
#include <thread>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/backup/s3/credential_services.h"
#include "server/backup/s3/endpoint.h"
#include "server/backup/s3/responses.h"
#include "server/backup/s3/retry_policy.h"
#include "server/backup/s3/upload.h"
#include "server/backup/s3/xml.h"
#include "tests/scratch_directory.h"

namespace kvd::backup::s3 {
namespace {

using absl::StatusCode;
using std::chrono::milliseconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

// `config` is the text of the default profile.
std::string UrlOf(const std::string& bucket, const Settings& parameters, Settings environment = {},
                  const std::string& config = "") {
  const ScratchDirectory home;
  std::ofstream(environment["AWS_CONFIG_FILE"] = home.path() + "/config") << "[default]\n"
                                                                          << config;
  absl::StatusOr<Endpoint> found = ResolveEndpoint(bucket, parameters, Profile(environment, ""));
  if (!found.ok()) return found.status().ToString();
  if (!found->refusal.ok()) return found->refusal.ToString();
  return absl::StrCat(found->scheme, "://", found->host, found->PathOf("k"));
}

TEST(S3EndpointTest, DefaultsToTheRegionalEndpoint) {
  EXPECT_EQ(UrlOf("bak", {}), "https://bak.s3.us-east-1.amazonaws.com/k");
  EXPECT_EQ(UrlOf("b.k", {}), "https://s3.us-east-1.amazonaws.com/b.k/k");
  EXPECT_EQ(UrlOf("bak", {{"region", "cn-north-1"}}),
            "https://bak.s3.cn-north-1.amazonaws.com.cn/k");
  Settings both = {{"AWS_REGION", "b"}, {"AWS_DEFAULT_REGION", "c"}};
  EXPECT_THAT(UrlOf("bak", {{"region", "a"}}, both, "region = d"), HasSubstr(".s3.a."));
  EXPECT_THAT(UrlOf("bak", {}, both, "region = d"), HasSubstr(".s3.b."));
  EXPECT_THAT(UrlOf("bak", {}, {{"AWS_DEFAULT_REGION", "c"}}, "region = d"), HasSubstr(".s3.c."));
  EXPECT_THAT(UrlOf("bak", {}, {{"AWS_REGION", ""}}, "region = d"), HasSubstr(".s3.d."));
}

TEST(S3EndpointTest, CustomEndpointIsAddressedByPath) {
  Settings both = {{"AWS_ENDPOINT_URL_S3", "http://b"}, {"AWS_ENDPOINT_URL", "http://c"}};
  EXPECT_EQ(UrlOf("bak", {{"endpoint", "HTTP://a:90/s3/"}}, both), "http://a:90/s3/bak/k");
  EXPECT_EQ(UrlOf("bak", {}, both), "http://b/bak/k");
  EXPECT_EQ(UrlOf("bak", {{"addressing", "virtual"}}, both), "http://bak.b/k");
  EXPECT_EQ(UrlOf("bak", {{"endpoint", "https://[::1]:90"}}), "https://[::1]:90/bak/k");
}

TEST(S3EndpointTest, TheEndpointOfAProfileIsUsedOrRefused) {
  const std::string own = "endpoint_url = http://a\n";
  const std::string section = own + "services = s\n[services s]\ns3 =\n  endpoint_url = http://b\n";
  EXPECT_THAT(UrlOf("bak", {}, {}, own), HasSubstr("endpoint=profile"));
  EXPECT_THAT(UrlOf("bak", {}, {}, section), HasSubstr("[services s]"));
  EXPECT_EQ(UrlOf("bak", {{"endpoint", "profile"}}, {}, own), "http://a/bak/k");
  EXPECT_EQ(UrlOf("bak", {{"endpoint", "profile"}}, {}, section), "http://b/bak/k");
  EXPECT_EQ(UrlOf("bak", {}, {{"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true"}}, section),
            UrlOf("bak", {}));
  EXPECT_THAT(UrlOf("bak", {{"endpoint", "profile"}}), HasSubstr("endpoint_url must"));
  for (const Settings& parameters : {Settings(), Settings{{"endpoint", "profile"}}}) {
    EXPECT_THAT(UrlOf("bak", parameters, {}, "services = s\n"),
                AllOf(HasSubstr("[services s]"), testing::EndsWith("is missing or empty")));
    EXPECT_THAT(UrlOf("bak", parameters, {}, "services = s\n[services s]\ns3 =\n" + own),
                HasSubstr("must be indented"));
  }
}

TEST(S3EndpointTest, HasTheVariantsAndPartitionsOfAws) {
  EXPECT_EQ(UrlOf("bak", {}, {{"AWS_USE_FIPS_ENDPOINT", "TRUE"}}, "use_dualstack_endpoint = true"),
            "https://bak.s3-fips.dualstack.us-east-1.amazonaws.com/k");
  EXPECT_EQ(UrlOf("My_bak", {{"region", "eusc-de-east-1"}}),
            "https://s3.eusc-de-east-1.amazonaws.eu/My_bak/k");
}

TEST(S3EndpointTest, AContainerTokenGoesToNoOtherHostWithoutTls) {
  auto accepts = [](const char* url) {
    return ContainerAgentUrl({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", url}}).ok();
  };
  for (const char* url : {"http://127.0.0.1:90/a", "http://[::1]/a", "https://a.invalid"})
    EXPECT_TRUE(accepts(url)) << url;
  for (const char* url : {"", "http://127.0.0.1.invalid/", "http://localhost:1@a.invalid/"})
    EXPECT_FALSE(accepts(url)) << url;
}

TEST(S3EndpointTest, RejectsBadValuesWithoutRepeatingThem) {
  for (const auto& [name, value] :
       std::multimap<std::string, std::string>{{"endpoint", "http://user:hidden@host"},
                                               {"endpoint", "http://user:hidden"},
                                               {"endpoint", "ftp://hidden"},
                                               {"endpoint", "hidden:9000"},
                                               {"endpoint", "http://"},
                                               {"endpoint", "http://host/?hidden"},
                                               {"endpoint", "http://host:65536"},
                                               {"endpoint", ""},
                                               {"proxy", "socks5://hidden"},
                                               {"region", "a/hidden"},
                                               {"addressing", "hidden"},
                                               {"credentials", "hidden"},
                                               {"sse", "hidden"},
                                               {"sse-kms-key", "hidden key"},
                                               {"secret_key", "hidden"}}) {
    EXPECT_THAT(UrlOf("bak", {{name, value}}),
                AllOf(HasSubstr("INVALID_ARGUMENT"), HasSubstr(name), Not(HasSubstr("hidden"))));
  }
  for (const char* bucket : {"", "ab", "bak_", "-bak", "b..k", "a:hidden@bak"})
    EXPECT_THAT(UrlOf(bucket, {}), AllOf(HasSubstr("bucket name"), Not(HasSubstr("hidden"))));
  EXPECT_THAT(UrlOf("bak", {{"endpoint", "http://127.0.0.1:90"}, {"addressing", "virtual"}}),
              HasSubstr("INVALID_ARGUMENT"));
}

TEST(S3CredentialsTest, ParsesFilesAsEditorsSaveThem) {
  EXPECT_EQ(ParseSection("\xEF\xBB\xBF[ profile  a ] # note\r\n; x = 1\r\n  Key = b#c= ; note\r\n"
                         "s3 =\r\n  key = nested\r\nlast=1\r\n[other]\r\nkey = d",
                         "profile a"),
            (Settings{{"key", "b#c="}, {"s3", ""}, {"s3.key", "nested"}, {"last", "1"}}));
}

TEST(S3CredentialsTest, SourcesHaveAnOrderAndAreReadAgain) {
  ScratchDirectory home;
  std::filesystem::create_directory(home.path() + "/.aws");
  auto write = [&](const std::string& file, const std::string& section, const std::string& key) {
    std::ofstream(home.path() + "/.aws/" + file)
        << section << "\nregion=north\naws_secret_access_key=s\naws_access_key_id=" << key;
  };
  Settings environment = {{"HOME", home.path()}, {"AWS_PROFILE", "p"}};
  Profile profile(environment, "");
  absl::Status missing = profile.ReadCredentials().status();
  EXPECT_EQ(missing.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(missing.ToString(), testing::ContainsRegex("AWS_ACCESS_KEY_ID.*credentials.*config"));

  write("config", "[profile p]", "first");
  EXPECT_EQ(profile.ReadCredentials()->access_key, "first");
  EXPECT_EQ(profile.ReadRegion(), "north");
  write("credentials", "[p]", "second");
  EXPECT_EQ(profile.ReadCredentials()->access_key, "second");

  environment["AWS_ACCESS_KEY_ID"] = "third\n";
  EXPECT_THAT(Profile(environment, "").ReadCredentials().status().ToString(),
              HasSubstr("incomplete"));
  environment["AWS_SECRET_ACCESS_KEY"] = "s";
  EXPECT_EQ(Profile(environment, "").ReadCredentials()->access_key, "third");
  EXPECT_EQ(Profile(environment, "p").ReadCredentials()->access_key, "second");
  environment["AWS_SESSION_TOKEN"] = "two\nlines";
  EXPECT_FALSE(Profile(environment, "").ReadCredentials().ok());
}

// Each line of the file KVD_TEST_S3_CASES has the variables of a case, as a JSON object. Prints
// the requests that kvd would make, for botocore_test.py. Contacts nothing.
TEST(S3CredentialsTest, PrintsPlans) {
  const char* path = std::getenv("KVD_TEST_S3_CASES");
  if (path == nullptr) GTEST_SKIP() << "KVD_TEST_S3_CASES is not set";
  std::ifstream cases(path);
  for (std::string line; std::getline(cases, line);) {
    const Settings variables = ReadJsonFields(line);
    const Profile profile(variables, Lookup(variables, "profile"));
    auto bucket = ResolveEndpoint(Lookup(variables, "bucket"), {}, profile);
    auto plan = PlanCredentials(profile);
    absl::Status status = bucket.ok() ? bucket->refusal : bucket.status();
    status.Update(plan.status());
    if (status.ok() && plan->source == CredentialPlan::Source::kContainer)
      status = ContainerAgentUrl(variables).status();
    if (!status.ok()) {
      std::cout << "plan: refused " << status.message() << "\n";
      continue;
    }
    const char* const sources[] = {plan->keys.access_key.c_str(), plan->token_file.c_str(),
                                   "container", "instance"};
    std::cout << "plan: " << sources[static_cast<size_t>(plan->source)];
    for (const Settings& role : plan->roles)
      std::cout << " " << role.at("RoleArn") << "@" << ResolveSts(*bucket, profile).value().host;
    std::cout << " " << bucket->region << " " << bucket->host << bucket->PathOf("k") << "\n";
  }
}

TEST(S3RetryTest, BacksOffForAFewSeconds) {
  for (double random : {0.0, 1.0}) {
    milliseconds total{0};
    int attempts = 1;
    for (; auto delay = RetryDelay(StatusCode::kUnavailable, attempts, total, random); ++attempts)
      total += *delay;
    EXPECT_EQ(attempts, kAttemptsMax);
    EXPECT_EQ(total.count(), random == 0 ? 1775 : 3550);
  }
  EXPECT_FALSE(RetryDelay(StatusCode::kUnavailable, 2, kRetryWindow, 0));
  EXPECT_FALSE(RetryDelay(StatusCode::kDeadlineExceeded, 1, {}, 0));
}

TEST(S3RetryTest, OnlyAMissingKeyIsNotFound) {
  EXPECT_EQ(Classify(404, "NoSuchKey"), StatusCode::kNotFound);
  EXPECT_EQ(Classify(404, "NoSuchBucket"), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Classify(404, ""), StatusCode::kFailedPrecondition);
  EXPECT_EQ(Classify(400, "RequestTimeout"), StatusCode::kUnavailable);
  EXPECT_EQ(Classify(429, ""), StatusCode::kUnavailable);
}

TEST(S3ResponseTest, RejectsUnusualXml) {
  EXPECT_EQ(ParseXml(" \n<?xml version='1.0'?><a xmlns='n'><b>&lt;</b></a>")->TextOf("b"), "<");
  std::string deep = "<a/>";
  for (int depth = 0; depth < 40; ++depth) {
    EXPECT_EQ(ParseXml(deep).has_value(), depth < 15);
    deep = absl::StrCat("<a>", deep, "</a>");
  }
  for (const char* document : {"", "<a>", "<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>"})
    EXPECT_FALSE(ParseXml(document));
}

TEST(S3ResponseTest, MessagesAreShortUtf8WithoutCredentials) {
  std::string message = "KEY\nSECRET TOKEN ";
  for (int i = 0; i < 500; ++i) message += "é";
  HttpResponse response{.status = 403};
  response.body = "<Error><Code>Odd</Code>" + XmlField("Message", message) + "</Error>";
  std::string text = Describe(ReadError(response), {"KEY", "SECRET", "TOKEN"});
  EXPECT_THAT(text, testing::StartsWith("HTTP 403 Odd: *** *** *** é"));
  EXPECT_LT(text.size(), 320U);
  EXPECT_TRUE(IsUtf8(text));
  EXPECT_EQ(Describe(ReadError({.status = 301, .bucket_region = "north"}), {}),
            "HTTP 301: the bucket is in region north");
}

TEST(S3ResponseTest, AnIncompleteRangeIsRetried) {
  auto read = [](const char* content_range) {
    HttpResponse response{.status = 206, .body = "cd", .content_range = content_range};
    return ReadRange(2, 3, response).status;
  };
  EXPECT_EQ(read("bytes 2-3/4"), StatusCode::kOk);
  for (const char* wrong : {"bytes 2-4/9", "bytes 2-3/9", "bytes 3-4/5", "bytes 0-1/9", ""})
    EXPECT_EQ(read(wrong), StatusCode::kUnavailable) << wrong;
}

TEST(S3ResponseTest, ARangeWithStatus200IsNotCutAgain) {
  HttpResponse response{.status = 200, .body = "cde", .content_range = "bytes 2-4/9"};
  EXPECT_TRUE(ReadRange(2, 3, response).ok());
  EXPECT_EQ(response.body, "cde");
}

TEST(S3ResponseTest, ASuccessfulStatusMayHideAnError) {
  auto ok = [](const std::string& body) { return HttpResponse{.status = 200, .body = body}; };
  auto error = [](const char* code) { return "<Error>" + XmlField("Code", code) + "</Error>"; };
  auto deletions = [&](const std::string& errors) {
    return ReadDeletions(ok("<DeleteResult>" + errors + "</DeleteResult>")).status;
  };
  EXPECT_EQ(ReadCompletion(ok(error("InternalError"))).status, StatusCode::kUnavailable);
  EXPECT_EQ(ReadCompletion(ok("  ")).status, StatusCode::kUnavailable);
  EXPECT_EQ(deletions(error("NoSuchKey")), StatusCode::kOk);
  EXPECT_EQ(deletions(error("SlowDown") + error("NoSuchKey")), StatusCode::kUnavailable);
  EXPECT_EQ(deletions(error("AccessDenied") + error("SlowDown")), StatusCode::kFailedPrecondition);
}

TEST(S3UploadTest, PartsStayWithinTheLimits) {
  for (size_t bytes : {size_t{65} << 20, (size_t{1} << 40) + 1}) {
    EXPECT_GE(PartBytes(bytes), 5U << 20);
    EXPECT_GE(PartBytes(bytes) * 10'000, bytes);
  }
}

std::string RandomObject(size_t size) {
  std::minstd_rand random(size);
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random() >> 8);
  return bytes;
}

class S3ContractTest : public testing::Test {
 protected:
  void SetUp() override {
    const char* name = std::getenv("KVD_TEST_S3_BUCKET");
    if (name == nullptr) GTEST_SKIP() << "KVD_TEST_S3_BUCKET is not set";
    // Without an endpoint, the requests would go to AWS.
    const char* endpoint = std::getenv("AWS_ENDPOINT_URL");
    ASSERT_NE(endpoint, nullptr);
    Settings parameters = {{"endpoint", endpoint}};
    if (const char* proxy = std::getenv("KVD_TEST_S3_PROXY")) parameters["proxy"] = proxy;
    auto created = S3Bucket::Create(name, parameters, &stopping_);
    ASSERT_TRUE(created.ok()) << created.status();
    bucket_ = *created;
    store_ = bucket_->Open(absl::StrCat("a b%20é/", std::random_device()(), "/"));
  }

  void Put(const std::string& name, const std::string& bytes) {
    EXPECT_EQ(store_->Put(name, bytes), absl::OkStatus());
  }
  std::string Get(const std::string& name, uint64_t offset = 0,
                  uint64_t length = ObjectStore::kToEnd) {
    absl::StatusOr<std::string> bytes = store_->Get(name, offset, length);
    return bytes.ok() ? *bytes : bytes.status().ToString();
  }
  std::vector<std::string> List(const std::string& folder, const std::string& after = "") {
    absl::StatusOr<std::vector<std::string>> entries = store_->List(folder, after);
    return entries.ok() ? *entries : std::vector{entries.status().ToString()};
  }

  std::atomic<bool> stopping_ = false;
  std::shared_ptr<S3Bucket> bucket_;
  std::unique_ptr<ObjectStore> store_;
};

TEST_F(S3ContractTest, ReadsRanges) {
  Put("digits", "replaced");
  Put("digits", "0123456789");
  EXPECT_EQ(Get("digits"), "0123456789");
  EXPECT_EQ(Get("digits", 0, 1), "0");
  EXPECT_EQ(Get("digits", 2, 3), "234");
  EXPECT_EQ(Get("digits", 7), "789");
  EXPECT_EQ(Get("digits", 8, 100), "89");
  EXPECT_EQ(Get("digits", 10, 1), "");
  EXPECT_EQ(Get("digits", 99), "");
  EXPECT_EQ(store_->Put("empty", {}), absl::OkStatus());
  EXPECT_EQ(Get("empty"), "");
  EXPECT_EQ(Get("empty", 0, 5), "");
  EXPECT_THAT(Get("missing"), AllOf(HasSubstr("NOT_FOUND"), HasSubstr(store_->PathOf("missing"))));
}

TEST_F(S3ContractTest, ListsOneLevelInOrder) {
  EXPECT_THAT(List(""), IsEmpty());
  for (const char* name : {"f/e", "f/a", "f/b/1", "f/b/2/3", "f/c", "f/d/1", "f/g", "fx"})
    Put(name, "x");
  EXPECT_THAT(List(""), ElementsAre("f/", "fx"));
  EXPECT_THAT(List("f/"), ElementsAre("a", "b/", "c", "d/", "e", "g"));
  EXPECT_THAT(List("f/", "c"), ElementsAre("d/", "e", "g"));
  EXPECT_THAT(List("f/", "bb"), ElementsAre("c", "d/", "e", "g"));
  EXPECT_THAT(List("f/", "dd"), ElementsAre("e", "g"));
  EXPECT_THAT(List("f/", "g"), IsEmpty());
  for (const char* name : {"log/21", "log/09", "log/11", "log/10", "log/12"}) Put(name, "x");
  EXPECT_THAT(List("log/", "11"), ElementsAre("12", "21"));
  EXPECT_THAT(List("missing/"), IsEmpty());
}

TEST_F(S3ContractTest, PreservesSpecialCharacters) {
  std::vector<std::string> names = {"a b", "a%2Bb", "a&<b>'\"", "a+b", "a=?#;,:@*~", "日本"};
  for (const std::string& name : names) Put(name, name);
  for (const std::string& name : names) EXPECT_EQ(Get(name), name);
  EXPECT_EQ(List(""), names);
  EXPECT_THAT(List("", "a+b"), ElementsAre(names[4], names[5]));
  EXPECT_THAT(List("", "日本"), IsEmpty());
  EXPECT_EQ(store_->Delete(names), absl::OkStatus());
  EXPECT_THAT(List(""), IsEmpty());
  Put("a+b c/d", "x");
  EXPECT_THAT(List(""), ElementsAre("a+b c/"));
  EXPECT_THAT(List("a+b c/"), ElementsAre("d"));
}

TEST_F(S3ContractTest, DeletesMoreThanOneBatch) {
  std::vector<std::string> names;
  names.reserve(1002);
  for (int i = 0; i < 1002; ++i) names.push_back(absl::StrCat("n", i));
  for (const char* name : {"n0", "n999", "n1000", "n1001", "stays"}) Put(name, "x");
  EXPECT_EQ(store_->Delete({}), absl::OkStatus());
  EXPECT_EQ(store_->Delete(names), absl::OkStatus());
  EXPECT_THAT(List(""), ElementsAre("stays"));
}

// The last size needs a multipart upload.
TEST_F(S3ContractTest, StoresLargeObjects) {
  for (size_t size : {size_t{4} << 20, 4 * PartBytes(0) + 1}) {
    std::string bytes = RandomObject(size);
    // If the response to its completion is lost, an upload has to be repeated.
    absl::Status status = store_->Put("large", bytes);
    for (int i = 0; i < 5 && absl::IsUnavailable(status); ++i) status = store_->Put("large", bytes);
    ASSERT_EQ(status, absl::OkStatus());
    EXPECT_TRUE(Get("large") == bytes);
    EXPECT_EQ(Get("large", size - 9, 20), bytes.substr(size - 9));
  }
  EXPECT_EQ(store_->Delete({"large"}), absl::OkStatus());
}

TEST_F(S3ContractTest, IsThreadSafe) {
  std::vector<std::jthread> threads;
  threads.reserve(8);
  for (int t = 0; t < 8; ++t) {
    threads.emplace_back([this, t] {
      for (int i = 0; i < 5; ++i) {
        std::string name = absl::StrCat(t, "-", i);
        Put(name, name);
        EXPECT_EQ(Get(name), name);
      }
    });
  }
}

// Runs the operation in KVD_TEST_S3_OPERATION, and prints its status for s3_store_test.py.
using S3ScenarioTest = S3ContractTest;

TEST_F(S3ScenarioTest, PrintsStatus) {
  const char* variable = std::getenv("KVD_TEST_S3_OPERATION");
  if (variable == nullptr) GTEST_SKIP() << "KVD_TEST_S3_OPERATION is not set";
  const std::string operation = variable;
  store_ = bucket_->Open("");
  // The driver stops the store with a byte on standard input.
  std::jthread stopper([this] {
    char byte = 0;
    if (read(STDIN_FILENO, &byte, 1) == 1) stopping_ = true;
  });
  absl::Status status = absl::InvalidArgumentError(operation);
  if (operation == "get") status = store_->Get("name", 0, 1).status();
  if (operation == "put") status = store_->Put("name", std::string(4 << 20, 'x'));
  if (operation == "multipart") status = store_->Put("name", std::string(5 * PartBytes(0), 'x'));
  if (operation == "delete") status = store_->Delete({"name", "other"});
  if (operation == "delete_control") status = store_->Delete({"a\x01\r", "a/../b"});
  std::cout << "status: " << status << std::endl;
}

}  // namespace
}  // namespace kvd::backup::s3
