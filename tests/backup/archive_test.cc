// Properties of the backup format, on seeded random input.
#include "proto/archive/archive.h"

#include <google/protobuf/util/message_differencer.h>

#include <fstream>

#include "gtest/gtest.h"
#include "proto/archive/catalog.h"
#include "proto/archive/cipher.h"
#include "proto/archive/folder_store.h"
#include "proto/archive/frame_reader.h"
#include "proto/archive/local_keyring.h"
#include "proto/archive/manifest.h"
#include "proto/archive/target_url.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/random.h"
#include "tests/scratch_directory.h"

namespace kvd::backup {
namespace {

std::string RandomBytes(Random& random, uint64_t size_max) {
  std::string bytes(random.Below(size_max), '\0');
  for (char& c : bytes) c = static_cast<char>(random.Next());
  return bytes;
}

// Returns the rows, and appends them to `serialized` as the stores do.
Rows RandomRows(Random& random, std::string* serialized) {
  Rows rows;
  for (uint64_t left = 1 + random.Below(5); left > 0; --left) {
    Row* row = rows.add_rows();
    row->set_key("k" + RandomBytes(random, 200));
    row->set_deleted(random.Below(4) == 0);
    std::string value = RandomBytes(random, row->deleted() ? 1 : 1 << random.Below(16));
    v1::Version* version = row->mutable_version();
    version->set_version(random.Next());
    version->set_crc32c(ValueChecksum(row->key(), value));
    if (random.Below(2) == 0) version->mutable_etcd_lease()->set_id(-1);
    EXPECT_TRUE(AppendRow(row->key(), row->deleted(), value, *version, serialized).ok());
    version->set_value(value);
  }
  return rows;
}

// Makes the checksum at `offset` match the bytes that follow it, as a deliberate change would.
std::string WithNewChecksum(std::string bytes, size_t offset) {
  std::string checksum;
  Writer(&checksum).Fixed32(Crc32c(std::string_view(bytes).substr(offset + 4)));
  return bytes.replace(offset, 4, checksum);
}

TEST(BackupFrameTest, RowsSurviveWithAndWithoutAKey) {
  Random random(1);
  RowCompressor compressor;
  for (int round = 0; round < 300; ++round) {
    std::string serialized, frame, key = round % 2 == 0 ? "" : RandomKey();
    Rows rows = RandomRows(random, &serialized);
    AppendFrame(compressor.Compress(serialized), {key, 1, 2}, &frame);
    auto unpacked = UnpackFrame(frame, {key, 1, 2});
    ASSERT_NE(unpacked, nullptr);
    EXPECT_TRUE(google::protobuf::util::MessageDifferencer::Equals(*unpacked->rows, rows));
  }
}

TEST(BackupFrameTest, AValueThatDoesNotMatchItsChecksumIsNotSaved) {
  std::string serialized;
  EXPECT_TRUE(absl::IsDataLoss(AppendRow("k", false, "v", v1::Version(), &serialized)));
}

TEST(BackupFrameTest, AnEncryptedFrameCannotBeChangedOrMoved) {
  Random random(2);
  for (int round = 0; round < 300; ++round) {
    std::string serialized, frame, key = RandomKey();
    RandomRows(random, &serialized);
    AppendFrame(RowCompressor().Compress(serialized), {key, 1, 2}, &frame);
    EXPECT_EQ(UnpackFrame(frame, {key, 0, 2}), nullptr);
    EXPECT_EQ(UnpackFrame(frame, {key, 1, 0}), nullptr);
    EXPECT_EQ(UnpackFrame(frame, {RandomKey(), 1, 2}), nullptr);
    EXPECT_EQ(UnpackFrame(frame.substr(0, random.Below(frame.size())), {key, 1, 2}), nullptr);
    frame[kFrameHeadBytes + random.Below(frame.size() - kFrameHeadBytes)] ^= 1;
    EXPECT_EQ(UnpackFrame(WithNewChecksum(frame, 4), {key, 1, 2}), nullptr);
  }
}

TEST(BackupFrameTest, AnObjectIsReadInChunksWhateverSizeItsManifestClaims) {
  Random random(4);
  std::string serialized, frame, data;
  for (int i = 0; i < 50; ++i) RandomRows(random, &serialized);
  AppendFrame(RowCompressor().Compress(serialized), {}, &frame);
  while (data.size() <= 2 * kReadBytesMax) data += frame;
  ScratchDirectory directory;
  Link link{.archive = {.objects = std::make_shared<FolderStore>(directory.path(), "")},
            .folder = TimestampName(1) + ".backup/"};
  ASSERT_TRUE(link.archive.objects->Put(link.folder + "DATA", data).ok());
  link.manifest.set_crc32c(Crc32c(data));
  for (size_t reads_ahead : {0, 1, 8}) {
    link.archive.reads_ahead = reads_ahead;
    link.manifest.set_bytes(data.size());
    size_t frames = 0;
    absl::Status read = ReadFrames(link, [&frames](Rows&) {
      ++frames;
      return absl::OkStatus();
    });
    EXPECT_TRUE(read.ok()) << read;
    EXPECT_EQ(frames, data.size() / frame.size());
    link.manifest.set_bytes(UINT64_MAX);
    EXPECT_TRUE(absl::IsDataLoss(VerifyRows(link)));
  }
}

// A change of the envelope can make it look unencrypted, but then it has none of the contents.
TEST(BackupManifestTest, AChangedManifestNeverYieldsOtherContents) {
  ScratchDirectory directory;
  std::ofstream(directory.path() + "/key") << std::string(64, 'a') << "\r\n";
  LocalKeyring keys({"--key", directory.path() + "/key", ""});
  Manifest manifest;
  manifest.set_timestamp(7);
  manifest.add_segments()->set_data_key(RandomKey());
  const std::string bytes = *EncodeManifest(manifest, &keys);
  EXPECT_EQ(bytes.find(manifest.segments(0).data_key()), std::string::npos);
  for (size_t bit = 32; bit < 8 * bytes.size(); ++bit) {
    std::string changed = bytes;
    changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ 1 << bit % 8);
    EXPECT_FALSE(DecodeManifest(changed, "m", &keys).ok());
    auto decoded = DecodeManifest(WithNewChecksum(changed, 0), "m", &keys);
    if (!decoded.ok() || !IsEncrypted(*decoded)) continue;
    decoded->clear_wrapped_key();
    EXPECT_EQ(decoded->SerializeAsString(), manifest.SerializeAsString()) << bit;
  }
}

TEST(BackupCatalogTest, UsersComeFromTheChainThatContinuesDuringAFullBackup) {
  std::vector<Link> links;
  auto add = [&links](uint64_t chain, uint64_t after, uint64_t timestamp) {
    Link& link = links.emplace_back();
    link.chain = chain;
    link.timestamp = timestamp;
    link.loaded = true;
    link.manifest.set_after(after);
    link.manifest.set_timestamp(timestamp);
    link.manifest.set_pin(std::to_string(chain) + "/" + std::to_string(timestamp));
  };
  add(10, 0, 10);
  add(10, 10, 20);
  add(20, 0, 20);
  add(10, 20, 30);
  add(10, 30, 40);
  add(20, 20, 50);
  auto source = [&links](uint64_t at) {
    return RecordsAt(links, ChainTo(links, at).value().back(), at).value().pin();
  };
  EXPECT_EQ(source(0), "20/50");
  EXPECT_EQ(source(15), "10/20");
  EXPECT_EQ(source(20), "10/20");
  EXPECT_EQ(source(25), "10/30");
  EXPECT_EQ(source(45), "20/50");
  links[3].damage = absl::DataLossError("corrupt");
  EXPECT_EQ(source(25), "20/50");
  links[4].manifest.mutable_history()->set_nonce(1);
  EXPECT_EQ(source(35), "20/50");
}

TEST(BackupKeysTest, AKeyCommandThatHangsOrFailsIsReported) {
  auto error_of = [](const char* command) {
    LocalKeyring keys({"--key", "", command, std::chrono::seconds(1)});
    return std::string(keys.KeyId().status().message());
  };
  EXPECT_EQ(error_of("sleep 1000; true"), "--key-command has not finished within 1 s");
  EXPECT_EQ(error_of("exec >&-; sleep 1000"), "--key-command has not finished within 1 s");
  EXPECT_EQ(error_of("exit 3"), "--key-command has failed with exit code 3");
}

TEST(BackupNamesTest, NoAcceptedNameLeavesItsTarget) {
  const std::string pieces[] = {"/", "//", ".", "..", "a", " ", "?", "@", ":", "\n", "\xff", "é"};
  const std::string starts[] = {"s3://", "S3://b/", "file://", "file:///", ChainFolder(5), ""};
  Random random(3);
  int accepted = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string text = starts[random.Below(std::size(starts))];
    for (uint64_t left = random.Below(6); left > 0; --left)
      text += pieces[random.Below(std::size(pieces))];
    EXPECT_FALSE(IsArchiveName(text) && (text[0] == '/' || text.find("..") != text.npos)) << text;
    absl::StatusOr<std::string> target = NormalizeTarget(text);
    if (!target.ok()) continue;
    ++accepted;
    EXPECT_EQ(NormalizeTarget(*target).value_or(""), *target);
    EXPECT_EQ((*target + "/").find("/../"), std::string::npos) << text;
  }
  EXPECT_GT(accepted, 1'000);
}

}  // namespace
}  // namespace kvd::backup
