// Packages unicode and unicode/utf8 on seeded random runes and bytes.
package main

import (
	"fmt"
	"unicode"
	"unicode/utf8"
)

func text(most int, pieces ...string) (s string) {
	for range below(most + 1) {
		s += pieces[below(len(pieces))]
	}
	return s
}

func examples() {
	// U+1C89 is a capital letter only since Unicode 16, and the capital of ß has two letters.
	fmt.Println(unicode.IsLetter(0x1C89), unicode.ToUpper('ß'), unicode.ToTitle('ǆ'), unicode.SimpleFold('k'))
	fmt.Println(unicode.IsPrint(-1), unicode.ToLower(unicode.MaxRune+1), utf8.RuneLen(0xD800), utf8.RuneLen(-1))
}

func round() {
	r := rune(below(1 << (7 + below(15))))
	record("letters", unicode.IsLetter(r), unicode.IsUpper(r), unicode.IsLower(r), unicode.IsTitle(r), unicode.IsMark(r))
	record("others", unicode.IsDigit(r), unicode.IsNumber(r), unicode.IsPunct(r), unicode.IsSymbol(r), unicode.IsSpace(r))
	record("printing", unicode.IsPrint(r), unicode.IsGraphic(r), unicode.IsControl(r))
	record("case", unicode.ToUpper(r), unicode.ToLower(r), unicode.ToTitle(r), unicode.SimpleFold(r))
	p := make([]byte, utf8.UTFMax)
	record("encode", utf8.EncodeRune(p, r), p, utf8.AppendRune(nil, r), utf8.RuneLen(r), utf8.ValidRune(r))
	s := text(4, "a", "\x80", "\x90", "\xa0", "\xbf", "\xc0", "\xc2", "\xe0", "\xed", "\xf0", "\xf4", "\xf5", "\uFFFD", string(r))
	p = []byte(s)
	record("decode", fmt.Sprint(utf8.DecodeRune(p)), fmt.Sprint(utf8.DecodeRuneInString(s)), fmt.Sprint(utf8.DecodeLastRune(p)), fmt.Sprint(utf8.DecodeLastRuneInString(s)))
	record("validate", utf8.Valid(p), utf8.FullRune(p), utf8.RuneCount(p), utf8.RuneStart(byte(r)))
}

const rounds = 100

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
