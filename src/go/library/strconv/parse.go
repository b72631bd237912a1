// Parsing of numbers and booleans.

package strconv

import (
	"builtin"
	"errors"
	"math"
	"strings"
)

var (
	ErrRange  = errors.New("value out of range")
	ErrSyntax = errors.New("invalid syntax")
)

type NumError struct {
	Func string
	Num  string
	Err  error
}

func (e *NumError) Unwrap() error { return e.Err }

func (e *NumError) Error() string {
	return "strconv." + e.Func + ": parsing " + Quote(e.Num) + ": " + e.Err.Error()
}

func wrap(function, input string, err error) error {
	if err == nil {
		return nil
	}
	return &NumError{function, input, err}
}

func ParseBool(str string) (bool, error) {
	switch str {
	case "true", "True", "TRUE", "t", "T", "1":
		return true, nil
	case "false", "False", "FALSE", "f", "F", "0":
		return false, nil
	}
	return false, wrap("ParseBool", str, ErrSyntax)
}

func Atoi(s string) (int, error) {
	n, err := parseSigned(s, 10, 64)
	return int(n), wrap("Atoi", s, err)
}

func ParseInt(s string, base int, bitSize int) (i int64, err error) {
	i, err = parseSigned(s, base, bitSize)
	return i, wrap("ParseInt", s, err)
}

func ParseUint(s string, base int, bitSize int) (uint64, error) {
	n, _, err := parseUnsigned(s, base, bitSize)
	return n, wrap("ParseUint", s, err)
}

func cutSign(s string) (rest string, negative bool) {
	if s != "" && (s[0] == '+' || s[0] == '-') {
		return s[1:], s[0] == '-'
	}
	return s, false
}

func parseSigned(s string, base, bitSize int) (int64, error) {
	s, negative := cutSign(s)
	n, limit, err := parseUnsigned(s, base, bitSize)
	if err != nil && n == 0 {
		return 0, err
	}
	limit /= 2
	if negative {
		limit++
	}
	err = nil
	if n > limit {
		n, err = limit, ErrRange
	}
	if negative {
		n = -n
	}
	return int64(n), err
}

// parseUnsigned also returns the largest number of this size.
func parseUnsigned(s string, base, bitSize int) (n, limit uint64, err error) {
	switch {
	case s == "":
		return 0, 0, ErrSyntax
	case base < 0 || base == 1 || base > 36:
		return 0, 0, errors.New("invalid base " + Itoa(base))
	case bitSize < 0 || bitSize > 64:
		return 0, 0, errors.New("invalid bit size " + Itoa(bitSize))
	}
	limit = ^uint64(0) >> ((64 - bitSize) % 64)
	isLiteral, start := base == 0, 0
	if isLiteral {
		base, start = literalBase(s)
	}
	for i := start; i < len(s); i++ {
		if isLiteral && s[i] == '_' {
			continue
		}
		digit := uint64(digitValue(s[i]))
		if digit >= uint64(base) {
			return 0, 0, ErrSyntax
		}
		if digit > limit || n > (limit-digit)/uint64(base) {
			return limit, limit, ErrRange
		}
		n = n*uint64(base) + digit
	}
	if isLiteral && !separatesDigits(s, start, base) {
		return 0, 0, ErrSyntax
	}
	return n, limit, nil
}

// literalBase returns the base of an integer literal, and the length of its prefix.
func literalBase(s string) (base, prefix int) {
	if s[0] != '0' {
		return 10, 0
	}
	if len(s) > 2 {
		switch s[1] {
		case 'b', 'B':
			return 2, 2
		case 'o', 'O':
			return 8, 2
		case 'x', 'X':
			return 16, 2
		}
	}
	return 8, 1
}

// digitValue returns 36 for a byte that is not a digit in any base.
func digitValue(c byte) int {
	switch {
	case c >= '0' && c <= '9':
		return int(c - '0')
	case c >= 'a' && c <= 'z':
		return int(c-'a') + 10
	case c >= 'A' && c <= 'Z':
		return int(c-'A') + 10
	}
	return 36
}

// separatesDigits tells whether each underscore follows a digit or the prefix, and precedes a digit.
func separatesDigits(s string, prefix, base int) bool {
	for i := strings.Index(s, "_"); i >= 0; i = strings.indexFrom(s, "_", i+1) {
		if i == 0 || i == len(s)-1 || digitValue(s[i+1]) >= base || i > prefix && digitValue(s[i-1]) >= base {
			return false
		}
	}
	return true
}

// parseDecimal returns the nearest number of this size, which is infinite after an overflow. It also accepts
// "inf", "infinity" and "nan" in any case.
func parseDecimal(s string, bitSize int) (f float64, ok bool)

func ParseFloat(s string, bitSize int) (float64, error) {
	unsigned, _ := cutSign(s)
	isHex := strings.HasPrefix(unsigned, "0x") || strings.HasPrefix(unsigned, "0X")
	if isHex && (strings.Contains(s, "p") || strings.Contains(s, "P")) {
		builtin.unsupported("strconv.ParseFloat of a hexadecimal number")
	}
	plain := s
	if strings.Contains(s, "_") && separatesDigits(s, 0, 10) {
		plain = strings.ReplaceAll(s, "_", "")
	}
	f, ok := parseDecimal(plain, bitSize)
	switch {
	case !ok || math.IsNaN(f) && unsigned != s:
		return 0, wrap("ParseFloat", s, ErrSyntax)
	case math.IsInf(f, 0) && unsigned[0] <= '9':
		return f, wrap("ParseFloat", s, ErrRange)
	case math.IsNaN(f):
		return math.NaN(), nil
	}
	return f, nil
}
