package tuple

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"strings"
	"unicode/utf8"

	"kvd/internal/errs"
)

// Unpack is the inverse of Pack. An integer is the first of int64, uint64 and *big.Int that holds it.
func Unpack(key string) (Tuple, error) {
	r, elements := reader{key: key, rest: key}, Tuple{}
	for r.rest != "" && r.err == nil {
		elements = append(elements, r.element(0))
	}
	if r.err != nil {
		return nil, r.err
	}
	return elements, nil
}

// A reader keeps its first error, after which its results are arbitrary.
type reader struct {
	key, rest string
	err       error
}

func (r *reader) fail(cause string) {
	if r.err == nil {
		r.err = errs.New(errs.InvalidArgument, "%.200q is not a tuple at byte %d: %s", r.key, len(r.key)-len(r.rest), cause)
	}
}

func (r *reader) take(size int) []byte {
	if size > len(r.rest) {
		r.fail("an element is incomplete")
	}
	taken := make([]byte, size)
	r.rest = r.rest[copy(taken, r.rest):]
	return taken
}

func (r *reader) skip(expected string) bool {
	before := len(r.rest)
	r.rest = strings.TrimPrefix(r.rest, expected)
	return len(r.rest) < before
}

func (r *reader) element(depth int) any {
	switch code := r.take(1)[0]; {
	case code == codeNull:
	case code == codeFalse || code == codeTrue:
		return code == codeTrue
	case code == codeBytes:
		return r.escaped()
	case code == codeString:
		if text := r.escaped(); utf8.Valid(text) {
			return string(text)
		}
		r.fail("a string is not UTF-8")
	case code == codeNested:
		return r.nested(depth + 1)
	case codeZero-longInteger <= code && code < codeZero:
		return r.integer(codeZero-code, true)
	case codeZero <= code && code <= codeZero+longInteger:
		return r.integer(code-codeZero, false)
	case code == codeFloat:
		return math.Float32frombits(binary.BigEndian.Uint32(r.float(4)))
	case code == codeDouble:
		return math.Float64frombits(binary.BigEndian.Uint64(r.float(8)))
	case code == codeUUID:
		return *(*UUID)(r.take(len(UUID{})))
	case code == codeVersionstamp:
		return *(*Versionstamp)(r.take(len(Versionstamp{})))
	default:
		r.fail(fmt.Sprintf("the type code %#02x is not supported", code))
	}
	return nil
}

func (r *reader) escaped() (text []byte) {
	for {
		part, _, _ := strings.Cut(r.rest, "\x00")
		if text = append(text, r.take(len(part)+1)...); !r.skip("\xff") {
			return text[:len(text)-1]
		}
	}
}

func (r *reader) float(size int) []byte {
	bits := r.take(size)
	return flipFloat(bits, bits[0]&0x80 == 0)
}

func (r *reader) integer(size byte, negative bool) any {
	if size == longInteger {
		size = invertIf(negative, r.take(1))[0]
	}
	n := new(big.Int).SetBytes(invertIf(negative, r.take(int(size))))
	if negative {
		n.Neg(n)
	}
	if n.IsInt64() {
		return n.Int64()
	} else if n.IsUint64() {
		return n.Uint64()
	}
	return n
}

func (r *reader) nested(depth int) Tuple {
	if depth > depthMax {
		r.fail(fmt.Sprintf("it is nested more than %d levels deep", depthMax))
	}
	elements := Tuple{}
	for r.err == nil {
		if r.skip(escapedZero) {
			elements = append(elements, nil)
		} else if r.skip("\x00") {
			break
		} else {
			elements = append(elements, r.element(depth))
		}
	}
	return elements
}
