package collection

import (
	"bytes"
	"fmt"
	"math"
	"math/big"
	"strconv"
)

// In a collection, a 64-bit integer without a fraction or an exponent has its exact value, and any
// other number has that of the nearest float64. The functions of this file keep these meanings.

// replaceNumbers returns JSON text in which each number is replaced by the result of the function,
// unless that is empty. It does not change data, and copies it only if a number is replaced.
func replaceNumbers(data []byte, replacement func(number []byte) string) []byte {
	var result []byte
	copied := 0
	for i := 0; i < len(data); i++ {
		if data[i] == '"' {
			for i++; i < len(data) && data[i] != '"'; i++ {
				if data[i] == '\\' {
					i++
				}
			}
		} else if start := i; data[i] == '-' || isDigit(data[i]) {
			for i+1 < len(data) && (isDigit(data[i+1]) || bytes.IndexByte([]byte("+-.eE"), data[i+1]) >= 0) {
				i++
			}
			if text := replacement(data[start : i+1]); text != "" {
				result, copied = append(append(result, data[copied:start]...), text...), i+1
			}
		}
	}
	if copied == 0 {
		return data
	}
	return append(result, data[copied:]...)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func exactDigits(whole float64) string { return strconv.FormatFloat(whole, 'f', 0, 64) }

// asInteger returns the digits of a number such as 31.0 or 1e3, if both of its values are equal.
func asInteger(number []byte) string {
	nearest, err := strconv.ParseFloat(string(number), 64)
	if err != nil || nearest != math.Trunc(nearest) || math.Abs(nearest) >= 1<<64 {
		return ""
	}
	exact, ok := new(big.Rat).SetString(string(number))
	if !ok || exact.Cmp(new(big.Rat).SetFloat64(nearest)) != 0 {
		return ""
	}
	return exact.RatString()
}

// inexactInteger returns the nearest float64 of a 64-bit integer that no float64 equals, or else 0.
func inexactInteger(number []byte) float64 {
	const digitsMin = 16 // of 2^53
	if len(number) < digitsMin || bytes.ContainsAny(number, ".eE") {
		return 0
	}
	nearest, err := strconv.ParseFloat(string(number), 64)
	if err != nil || nearest < math.MinInt64 || nearest > 1<<64 || exactDigits(nearest) == string(number) {
		return 0
	}
	return nearest
}

// isShortest reports whether encoding/json writes the float64 as this integer.
func isShortest(number []byte, nearest float64) bool {
	return strconv.FormatFloat(nearest, 'f', -1, 64) == string(number)
}

// writeFloatsExactly corrects the JSON of a value. encoding/json pads the shortest digits of a large
// float64 with zeros, and the resulting integer is another number.
func writeFloatsExactly(data []byte, value any) (_ []byte, err error) {
	var found *content
	data = replaceNumbers(data, func(number []byte) string {
		nearest := inexactInteger(number)
		if nearest == 0 || !isShortest(number, nearest) {
			return ""
		} else if found == nil {
			found = contentOf(value)
		}
		if !found.floats[nearest] {
			return ""
		} else if found.integers[string(number)] {
			err = fmt.Errorf("its integer %s cannot be distinguished from its float64 %s", number, exactDigits(nearest))
		}
		return exactDigits(nearest)
	})
	return data, err
}

// checkNotRounded refuses a value in which a float64 has received an integer that it cannot hold.
// It accepts the digits that clients up to 0.4.0 have written for a float64.
func checkNotRounded(data []byte, value any) (err error) {
	var found *content
	replaceNumbers(data, func(number []byte) string {
		nearest := inexactInteger(number)
		if nearest == 0 || isShortest(number, nearest) {
			return ""
		} else if found == nil {
			found = contentOf(value)
		}
		if found.floats[nearest] && !found.integers[string(number)] {
			err = fmt.Errorf("a float64 cannot hold the integer %s: use an int64, a uint64 or a json.Number", number)
		}
		return ""
	})
	return err
}
