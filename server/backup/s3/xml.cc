#include "server/backup/s3/xml.h"

#include <expat.h>

#include <algorithm>
#include <climits>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::backup::s3 {
namespace {

constexpr size_t kXmlDepthMax = 16;
constexpr char kNamespaceSeparator = '|';

struct TreeBuilder {
  XML_Parser parser;
  // The open elements, after a placeholder that receives the root.
  std::vector<XmlElement> open;
};

void OnElementStart(void* context, const char* name, const char**) {
  auto& builder = *static_cast<TreeBuilder*>(context);
  std::string_view qualified = name;
  builder.open.emplace_back().name = qualified.substr(qualified.rfind(kNamespaceSeparator) + 1);
  if (builder.open.size() > kXmlDepthMax) XML_StopParser(builder.parser, XML_FALSE);
}

void OnElementEnd(void* context, const char*) {
  std::vector<XmlElement>& open = static_cast<TreeBuilder*>(context)->open;
  open[open.size() - 2].children.push_back(std::move(open.back()));
  open.pop_back();
}

void OnText(void* context, const char* text, int size) {
  static_cast<TreeBuilder*>(context)->open.back().text.append(text, size);
}

void OnDoctype(void* context, const char*, const char*, const char*, int) {
  XML_StopParser(static_cast<TreeBuilder*>(context)->parser, XML_FALSE);
}

}  // namespace

std::string XmlElement::TextOf(std::string_view child_name) const {
  for (const XmlElement& child : children) {
    if (child.name == child_name) return child.text;
  }
  return "";
}

std::optional<XmlElement> ParseXml(std::string_view document) {
  // During a slow operation, servers send white space even before the XML declaration.
  document = FromAbsl(absl::StripLeadingAsciiWhitespace(ToAbsl(document)));
  if (document.empty() || document.size() > INT_MAX) return std::nullopt;
  TreeBuilder builder{XML_ParserCreateNS(nullptr, kNamespaceSeparator), std::vector<XmlElement>(1)};
  KVD_CHECK(builder.parser != nullptr);
  XML_SetUserData(builder.parser, &builder);
  XML_SetElementHandler(builder.parser, OnElementStart, OnElementEnd);
  XML_SetCharacterDataHandler(builder.parser, OnText);
  XML_SetStartDoctypeDeclHandler(builder.parser, OnDoctype);
  XML_Status status =
      XML_Parse(builder.parser, document.data(), static_cast<int>(document.size()), XML_TRUE);
  XML_ParserFree(builder.parser);
  if (status != XML_STATUS_OK) return std::nullopt;
  return std::move(builder.open.front().children.front());
}

bool IsXmlText(std::string_view text) {
  return IsUtf8(text) && std::none_of(text.begin(), text.end(), absl::ascii_iscntrl) &&
         text.find("\uFFFE") == text.npos && text.find("\uFFFF") == text.npos;
}

std::string XmlField(const std::string& name, const std::string& text) {
  std::string escaped = absl::StrReplaceAll(text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}});
  return absl::StrCat("<", name, ">", escaped, "</", name, ">");
}

}  // namespace kvd::backup::s3
