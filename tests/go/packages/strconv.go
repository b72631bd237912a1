// Package strconv on edge cases and on seeded random numbers and text.
package main

import (
	"errors"
	"fmt"
	"math"
	"strconv"
)

func text(most int, pieces ...string) (s string) {
	for range below(most + 1) {
		s += pieces[below(len(pieces))]
	}
	return s
}

func try(f func()) {
	defer func() { fmt.Println("panic:", recover()) }()
	f()
}

func examples() {
	for _, s := range []string{"", "-", "+7", "1_0", "9223372036854775808", "-9223372036854775808", "1e999", "-Inf", "+nan", "1."} {
		n, err := strconv.Atoi(s)
		fmt.Println(n, err, errors.Is(err, strconv.ErrRange))
		fmt.Println(strconv.ParseFloat(s, 64))
	}
	fmt.Println(strconv.ParseBool("yes"))
	fmt.Println(strconv.Itoa(math.MinInt), strconv.FormatFloat(0.1, 'z', 2, 64), strconv.FormatFloat(0.1, 'f', 12, 32))
	try(func() { strconv.FormatInt(1, 37) })
	try(func() { strconv.FormatFloat(1, 'f', 1, 16) })
}

func round() {
	s := text(1, "-", "+") + text(1, "0", "0x", "0b", "0O") + text(4, "0", "1", "7", "9", "_", "f", "Z", "128", "9223372036854775807")
	base, size := []int{0, 0, 0, 10, 10, 2, 16, 36, 1}[below(9)], []int{0, 1, 8, 32, 64, 65}[below(6)]
	record("ParseInt", s, base, size, fmt.Sprint(strconv.ParseInt(s, base, size)), fmt.Sprint(strconv.ParseUint(s, base, size)), fmt.Sprint(strconv.Atoi(s)))
	s = text(5, "-", "+", "0", "1", "25", "308", ".", ".", "e", "E", "_", "inf", "Infinity", "NaN", "0x", " ")
	record("ParseFloat", s, fmt.Sprint(strconv.ParseFloat(s, 64)), fmt.Sprint(strconv.ParseFloat(s, 32)))
	n := random() >> below(64)
	record("FormatInt", strconv.FormatInt(-int64(n), 2+below(35)), strconv.FormatUint(n, 2+below(35)))
	f := []float64{math.Float64frombits(random()), float64(n) / 1000, float64(below(100)) / 8}[below(3)]
	record("FormatFloat", f, strconv.FormatFloat(f, "beEfgGxX"[below(8)], below(12)-2, 32<<below(2)))
	s = text(4, "a", "\"", "'", "`", "\\", "\n", "\r", "\x7f", "é", "\u00a0", "\ufeff", "😀", "\xff")
	record("Quote", strconv.Quote(s), strconv.QuoteToASCII(s), strconv.QuoteRune(rune(n)), strconv.QuoteRuneToASCII(rune(n)), strconv.CanBackquote(s))
	delimiter := text(2, `"`, `"`, "'", "`")
	s = delimiter + text(2, s, "a", `\n`, `\'`, `\"`, `\x4`, `\xfe`, `\10`, `\400`, "1", `\u00e9`, `\ud800`, `\U0001F600`, `\UFFFFFFFF`) + delimiter
	record("Unquote", s, fmt.Sprint(strconv.Unquote(s)))
}

const rounds = 60

var (
	seed    uint64 = 1
	names   []string
	digests = map[string]uint32{}
)

func random() uint64 {
	seed = seed*6364136223846793005 + 1442695040888963407
	return seed ^ seed>>29
}

func below(n int) int { return int(random()>>33) % n }

// record adds results to the digest of a group. Print the line to find the input at which a digest goes wrong.
func record(name string, results ...any) {
	line := fmt.Sprintf("%v", results)
	digest, known := digests[name]
	if !known {
		names = append(names, name)
	}
	for i := range len(line) {
		digest = digest*31 + uint32(line[i])
	}
	digests[name] = digest
}

func main() {
	examples()
	for range rounds {
		round()
	}
	for _, name := range names {
		fmt.Println(name, digests[name])
	}
}
