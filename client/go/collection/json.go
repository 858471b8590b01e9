package collection

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"unicode/utf8"
)

// encoding/json writes this escape only for a byte that is not UTF-8.
const replacementEscape = `\ufffd`

var errNotUTF8 = errors.New("it has a string that is not UTF-8")

// encode is json.Marshal without its silent changes to strings and large numbers.
func encode(value any) (string, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return "", err
	}
	data := bytes.TrimSpace(buffer.Bytes())
	if n := bytes.Count(data, []byte(replacementEscape)); !utf8.Valid(data) || n > 0 && n > contentOf(value).escapes {
		return "", errNotUTF8
	}
	data, err := writeFloatsExactly(data, value)
	return string(data), err
}

// decode converts a record to the values that other clients would see, or returns an error.
func decode[T any](data []byte) (*T, error) {
	if err := checkText(data); err != nil {
		return nil, err
	}
	value, err := unmarshal[T](data)
	if err != nil {
		// encoding/json refuses 31.0 for an integer.
		if value, err = unmarshal[T](replaceNumbers(data, asInteger)); err != nil {
			return nil, err
		}
	}
	return value, checkNotRounded(data, value)
}

func unmarshal[T any](data []byte) (*T, error) {
	value, decoder := new(T), json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(value); err != nil {
		return nil, err
	} else if _, err := decoder.Token(); err != io.EOF {
		return nil, errors.New("it has text after its JSON value")
	}
	return value, nil
}

// escapes matches every escape sequence, and captures an unpaired surrogate.
var escapes = regexp.MustCompile(`(?i)\\(?:ud[89ab]..\\ud[c-f]..|(ud[89a-f]..)|.)`)

// checkText refuses a direct write of a record's key that encoding/json would silently change.
func checkText(data []byte) error {
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		return fmt.Errorf("%.80q is not a JSON object", data)
	} else if !utf8.Valid(data) {
		return errNotUTF8
	} else if bytes.Contains(data, []byte(`\u`)) {
		for _, match := range escapes.FindAllSubmatch(data, -1) {
			if match[1] != nil {
				return fmt.Errorf("it has the unpaired surrogate %s", match[0])
			}
		}
	}
	return nil
}
