// Package bytes on seeded random input. Parts must share memory with the original, as Go's do.
package main

import (
	"bytes"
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
	var missing *bytes.Buffer
	fmt.Println(missing.String(), bytes.Clone(nil) == nil, bytes.Index([]byte(strings.Repeat("ab", 50)+"c"), []byte("bc")))
	line := []byte(" key=value ")
	key, _, _ := bytes.Cut(bytes.TrimSpace(line), []byte("="))
	key[0] = 'K'
	fmt.Printf("%q\n", line)
	var b bytes.Buffer
	fmt.Println(b.ReadFrom(strings.NewReader(strings.Repeat("x", 700))))
	try(func() { b.Truncate(701) })
	try(func() { b.Grow(-1) })
	try(func() { bytes.Repeat(line, -1) })
}

func parts(all ...[]byte) (s string) {
	for _, part := range all {
		s += fmt.Sprintf("%q %t ", part, part == nil)
	}
	return s
}

func round() {
	s, t, u, n := []byte(text(8, pieces...)), []byte(text(2, pieces...)), text(2, pieces...), below(6)-1
	r, c := []rune(u + "\x00")[0], (u + "a")[0]
	record("Index", bytes.Index(s, t), bytes.IndexAny(s, u), bytes.IndexByte(s, c), bytes.IndexRune(s, r), bytes.LastIndex(s, t), bytes.LastIndexByte(s, c), bytes.Count(s, t))
	record("Compare", bytes.Compare(s, t), bytes.Equal(s, t), bytes.EqualFold(t, []byte(u)), bytes.HasPrefix(s, t), bytes.HasSuffix(s, t))
	record("Split", parts(bytes.Split(s, t)...), parts(bytes.SplitN(s, t, n)...), parts(bytes.SplitAfter(s, t)...), parts(bytes.Fields(s)...))
	before, after, found := bytes.Cut(s, t)
	record("Cut", parts(before, after, bytes.TrimPrefix(s, t), bytes.TrimSuffix(s, t)), found)
	record("Trim", parts(bytes.Trim(s, u), bytes.TrimLeft(s, u), bytes.TrimRight(s, u), bytes.TrimSpace(s), bytes.TrimFunc(s, unicode.IsLetter)))
	record("Map", parts(bytes.ToUpper(s), bytes.ToLower(s), bytes.Repeat(t, n+1), bytes.Join(bytes.Fields(s), t)), bytes.Runes(s))
	record("Replace", parts(bytes.Replace(s, t, []byte(u), n)))

	reader, buffer := bytes.NewReader(s), make([]byte, below(4))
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
	var rest bytes.Buffer
	record("Reader", fmt.Sprint(reader.WriteTo(&rest)), rest.String())

	for range 12 {
		switch below(10) {
		case 0:
			record("Buffer", fmt.Sprint(rest.Write(s)), fmt.Sprint(rest.WriteRune(r)), rest.WriteByte(c))
		case 1:
			record("Buffer", fmt.Sprint(rest.Read(buffer)), buffer)
		case 2:
			record("Buffer", fmt.Sprint(rest.ReadByte()))
		case 3:
			record("Buffer", fmt.Sprint(rest.ReadRune()))
		case 4:
			record("Buffer", rest.UnreadByte())
		case 5:
			record("Buffer", rest.UnreadRune())
		case 6:
			record("Buffer", fmt.Sprint(rest.ReadString(c)))
		case 7:
			record("Buffer", rest.Next(n+1))
		case 8:
			rest.Truncate(below(rest.Len() + 1))
		case 9:
			var sink strings.Builder
			record("Buffer", fmt.Sprint(rest.WriteTo(&sink)), sink.String())
		}
		record("Buffer", rest.String())
	}
}

const rounds = 30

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
