package collection

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"regexp"
	"strings"
	"unicode/utf8"

	"kvd"
	"kvd/internal/errs"
	"kvd/tuple"
)

const recordBytesMax, depthMax = 256 << 10, 100

// A record is a JSON object that all clients parse alike.
type record struct {
	id      string
	data    []byte
	members any
}

func encode(value any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSpace(buffer.Bytes()), err
}

// escapes matches every escape sequence, and captures an unpaired surrogate.
var escapes = regexp.MustCompile(`(?i)\\(?:ud[89ab]..\\ud[c-f]..|(ud[89a-f]..)|.)`)

// decode refuses the characters that encoding/json would silently replace.
func decode(data []byte, value any) error {
	if !utf8.Valid(data) {
		return errors.New("it is not UTF-8")
	}
	if bytes.Contains(data, []byte(`\u`)) {
		for _, match := range escapes.FindAllSubmatch(data, -1) {
			if match[1] != nil {
				return fmt.Errorf("it has the unpaired surrogate %s", match[0])
			}
		}
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(value); err != nil {
		return err
	} else if _, err := decoder.Token(); err != io.EOF {
		return errors.New("it has text after its JSON value")
	}
	return nil
}

func decodeObject(data []byte, value any) error {
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		return fmt.Errorf("%.80q is not a JSON object", data)
	}
	return decode(data, value)
}

func parseRecord(id string, data []byte) (*record, error) {
	if err := checkID(id); err != nil {
		return nil, err
	} else if len(data) > recordBytesMax {
		return nil, errs.New(kvd.ErrLimitExceeded, "record %q has %d bytes, the limit is %d", id, len(data), recordBytesMax)
	}
	r := &record{id: id, data: data}
	err := decodeObject(data, &r.members)
	if err == nil {
		err = checkPortable(r.members, 1)
	}
	if err != nil {
		return nil, invalid("record %q: %v", id, err)
	}
	return r, nil
}

func checkPortable(value any, depth int) error {
	var children []any
	switch v := value.(type) {
	case json.Number:
		_, err := v.Float64()
		return err
	case []any:
		children = v
	case map[string]any:
		for _, member := range v {
			children = append(children, member)
		}
	default:
		return nil
	}
	if depth > depthMax {
		return fmt.Errorf("it has more than %d levels", depthMax)
	}
	for _, child := range children {
		if err := checkPortable(child, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// field returns the array if the path leads through one; no index accepts it.
func (r *record) field(path string) any {
	value := r.members
	for _, name := range strings.Split(path, ".") {
		if _, isArray := value.([]any); isArray {
			break
		}
		object, _ := value.(map[string]any)
		value = object[name]
	}
	return value
}

// packValue encodes a decoded JSON value, unless it is an array, an object or too large a number.
func packValue(value any) (_ string, ok bool) {
	number, isNumber := value.(json.Number)
	if !isNumber {
		packed, err := tuple.Pack(value)
		return packed, err == nil
	}
	nearest, err := number.Float64()
	if nearest == 0 {
		nearest = 0 // replaces -0
	}
	remainder := new(big.Int)
	if exact, ok := new(big.Int).SetString(string(number), 10); ok && (exact.IsInt64() || exact.IsUint64()) {
		big.NewFloat(nearest).Int(remainder)
		remainder.Sub(exact, remainder)
	}
	packed, _ := tuple.Pack(nearest, remainder)
	return packed, err == nil
}

// packArgument encodes a Go value as if it were a field of a record.
func packArgument(argument any) (string, error) {
	var value any
	data, err := encode(argument)
	if err == nil {
		err = decode(data, &value)
	}
	if packed, ok := packValue(value); ok && err == nil {
		return packed, nil
	}
	return "", invalid("the query has the value %.80q, but an index has only strings, finite numbers, "+
		"booleans and null", fmt.Sprint(argument))
}
