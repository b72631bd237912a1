// Package strings on edge cases and on seeded random text, which includes invalid UTF-8.
package main

import (
	"fmt"
	"strings"
	"unicode"
)

var pieces = []string{"a", "a", "b", "A", ",", " ", "\n", "_", "é", "ǆ", "K", "k", "\u2003", "世", "😀", "\uFFFD", "\xff", "\xe4\xb8", "\x80"}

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
	fmt.Printf("%q %q %q\n", strings.Split("", ","), strings.Split("", ""), strings.Fields(" a  b "))
	fmt.Println(strings.Replace("abc", "", "-", -1), strings.Repeat("", 1<<62) == "", strings.Title("raft's log"))
	fmt.Println(strings.NewReplacer("a", "1", "aa", "2", "", "_").Replace("aab"))
	try(func() { _ = strings.Repeat("a", -1) })
	try(func() { _ = strings.Repeat("ab", 1<<62) })
	try(func() { strings.NewReplacer("a") })
	var b strings.Builder
	fmt.Fprintf(&b, "%d", 7)
	try(func() { b.Grow(-1) })
	copied := b
	try(func() { copied.WriteByte('x') })
}

func round() {
	s, t, u, n := text(8, pieces...), text(2, pieces...), text(2, pieces...), below(6)-1
	r, c := []rune(t + "\x00")[0], (t + "a")[0]
	record("Index", strings.Index(s, t), strings.IndexAny(s, t), strings.IndexByte(s, c), strings.IndexRune(s, r), strings.IndexRune(s, -1), strings.IndexFunc(s, unicode.IsUpper))
	record("LastIndex", strings.LastIndex(s, t), strings.LastIndexAny(s, t), strings.LastIndexByte(s, c), strings.LastIndexFunc(s, unicode.IsLetter))
	record("Contains", strings.Contains(s, t), strings.ContainsAny(s, t), strings.ContainsRune(s, r), strings.Count(s, t))
	record("Compare", strings.Compare(t, u), strings.EqualFold(t, u), strings.HasPrefix(s, t), strings.HasSuffix(s, t))
	record("Split", fmt.Sprintf("%q", [][]string{strings.Split(s, t), strings.SplitN(s, t, n), strings.SplitAfter(s, t), strings.SplitAfterN(s, t, n)}), strings.SplitN(s, t, n) == nil)
	record("Fields", strings.Join(strings.Fields(s), t), strings.FieldsFunc(s, unicode.IsLower), strings.Fields(s) == nil)
	record("Cut", fmt.Sprintln(strings.Cut(s, t)), fmt.Sprint(strings.CutPrefix(s, t)), fmt.Sprint(strings.CutSuffix(s, t)))
	record("Trim", strings.Trim(s, t), strings.TrimLeft(s, t), strings.TrimRight(s, t), strings.TrimSpace(s), strings.TrimFunc(s, unicode.IsLetter))
	record("Map", strings.ToUpper(s), strings.ToLower(s), strings.ToTitle(s), strings.Title(s), strings.ToValidUTF8(s, t), strings.Map(func(r rune) rune { return r - 'a' }, s))
	record("Replace", strings.Replace(s, t, u, n), strings.ReplaceAll(s, t, u), strings.Repeat(t, n+1))
	record("Replacer", strings.NewReplacer(t, "1", u, "", "a", t).Replace(s), strings.NewReplacer(t, u).Replace(s))
	var b strings.Builder
	b.Grow(n + 1)
	record("Builder", b.Cap(), fmt.Sprint(b.WriteString(s)), fmt.Sprint(b.WriteRune(r)), b.WriteByte(c), b.Len(), b.String())

	reader, buffer := strings.NewReader(s), make([]byte, below(4))
	for range 6 {
		switch below(7) {
		case 0:
			record("Reader", fmt.Sprint(reader.Read(buffer)), buffer)
		case 1:
			record("Reader", fmt.Sprint(reader.ReadByte()))
		case 2:
			record("Reader", fmt.Sprint(reader.ReadRune()))
		case 3:
			record("Reader", reader.UnreadByte(), reader.Len(), reader.Size())
		case 4:
			record("Reader", reader.UnreadRune())
		case 5:
			record("Reader", fmt.Sprint(reader.Seek(int64(below(7)-3), below(4))))
		case 6:
			record("Reader", fmt.Sprint(reader.ReadAt(buffer, int64(below(7)-1))), buffer)
		}
	}
	var rest strings.Builder
	record("Reader", fmt.Sprint(reader.WriteTo(&rest)), rest.String())
}

const rounds = 40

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
