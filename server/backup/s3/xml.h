// The subset of XML that S3 uses: elements and text. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvd::backup::s3 {

struct XmlElement {
  std::string name;  // Without its namespace.
  std::string text;
  std::vector<XmlElement> children;

  // The text of the first child of that name; empty if there is none.
  std::string TextOf(std::string_view child_name) const;
};

// Returns the root; nothing if the document is malformed, deeply nested, or has a DTD.
std::optional<XmlElement> ParseXml(std::string_view document);

// Whether `text` is UTF-8 without the characters that XML forbids or normalises: control
// characters, U+FFFE and U+FFFF.
bool IsXmlText(std::string_view text);
// Returns <name>text</name>, with `text` escaped.
std::string XmlField(const std::string& name, const std::string& text);

}  // namespace kvd::backup::s3
