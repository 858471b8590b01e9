// Package tuple makes keys of several values that sort by those values, in FoundationDB's encoding.
package tuple

import (
	"encoding/binary"
	"math"
	"math/big"
	"reflect"
	"strings"
	"unicode/utf8"

	"kvd"
	"kvd/internal/errs"
)

// A Tuple has elements of these types, which sort in this order: nil, []byte, string (UTF-8), Tuple,
// integers and *big.Int, float32, float64, bool, UUID, Versionstamp.
type Tuple []any

// A UUID is in network byte order.
type UUID [16]byte

// A Versionstamp is an opaque value of FoundationDB; kvd does not fill it in.
type Versionstamp [12]byte

const (
	codeNull, codeBytes, codeString, codeNested = 0x00, 0x01, 0x02, 0x05
	codeZero, codeFloat, codeDouble             = 0x14, 0x20, 0x21
	codeFalse, codeTrue, codeUUID               = 0x26, 0x27, 0x30
	codeVersionstamp                            = 0x33

	longInteger     = 9 // from this many bytes on, an integer's size follows its code
	integerBytesMax = 255
	depthMax        = 100
	escapedZero     = "\x00\xff"
)

// Pack encodes a tuple. The concatenation of packed tuples is the packed concatenation.
func Pack(elements ...any) (string, error) {
	packed, err := appendAll(nil, elements, 0)
	return string(packed), err
}

// Range returns the keys of all longer tuples that begin with a packed one, which may have a prefix.
// kvd.Prefix would also include strings that continue with a zero byte.
func Range(packed string) kvd.Range { return kvd.Range{Start: packed + "\x00", End: packed + "\xff"} }

func appendAll(b []byte, elements []any, depth int) (_ []byte, err error) {
	if depth > depthMax {
		return nil, errs.New(errs.LimitExceeded, "a tuple is nested more than %d levels deep", depthMax)
	}
	for _, element := range elements {
		if b, err = appendElement(b, element, depth); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func appendElement(b []byte, element any, depth int) ([]byte, error) {
	switch v := element.(type) {
	case nil:
		if depth > 0 {
			return append(b, escapedZero...), nil
		}
		return append(b, codeNull), nil
	case []byte:
		return appendEscaped(append(b, codeBytes), string(v)), nil
	case Tuple:
		b, err := appendAll(append(b, codeNested), v, depth+1)
		return append(b, 0), err
	case float32:
		return appendFloat(append(b, codeFloat), binary.BigEndian.AppendUint32(nil, math.Float32bits(v))), nil
	case float64:
		return appendFloat(append(b, codeDouble), binary.BigEndian.AppendUint64(nil, math.Float64bits(v))), nil
	case bool:
		if v {
			return append(b, codeTrue), nil
		}
		return append(b, codeFalse), nil
	case UUID:
		return append(append(b, codeUUID), v[:]...), nil
	case Versionstamp:
		return append(append(b, codeVersionstamp), v[:]...), nil
	case *big.Int:
		if v != nil {
			return appendInteger(b, v)
		}
	}
	switch v := reflect.ValueOf(element); {
	case v.CanInt():
		return appendInteger(b, big.NewInt(v.Int()))
	case v.CanUint():
		return appendInteger(b, new(big.Int).SetUint64(v.Uint()))
	case v.Kind() != reflect.String:
		return nil, errs.New(errs.InvalidArgument, "a tuple cannot contain this value of type %T", element)
	case !utf8.ValidString(v.String()):
		return nil, errs.New(errs.InvalidArgument, "the string %.80q is not UTF-8: pass a []byte", v.String())
	default:
		return appendEscaped(append(b, codeString), v.String()), nil
	}
}

func appendEscaped(b []byte, text string) []byte {
	return append(append(b, strings.ReplaceAll(text, "\x00", escapedZero)...), 0)
}

func appendFloat(b, bits []byte) []byte {
	return append(b, flipFloat(bits, bits[0]&0x80 != 0)...)
}

// flipFloat converts in place between IEEE 754 and a form that sorts bytewise.
func flipFloat(bits []byte, negative bool) []byte {
	if !negative {
		bits[0] ^= 0x80
	}
	return invertIf(negative, bits)
}

func invertIf(negative bool, b []byte) []byte {
	for i := 0; negative && i < len(b); i++ {
		b[i] ^= 0xff
	}
	return b
}

func appendInteger(b []byte, n *big.Int) ([]byte, error) {
	body := n.Bytes()
	size := len(body)
	if size > integerBytesMax {
		return nil, errs.New(errs.LimitExceeded, "an integer has %d bytes, the limit is %d", size, integerBytesMax)
	} else if size >= longInteger {
		size, body = longInteger, append([]byte{byte(size)}, body...)
	}
	return append(append(b, byte(codeZero+n.Sign()*size)), invertIf(n.Sign() < 0, body)...), nil
}
