// Package bufio on seeded random input that arrives in small pieces, and on a writer that fails.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

func text(most int, pieces ...string) (s string) {
	for range below(most + 1) {
		s += pieces[below(len(pieces))]
	}
	return s
}

// trickle returns a few bytes at a time.
type trickle struct {
	rest string
	step int
}

func (t *trickle) Read(p []byte) (int, error) {
	n := copy(p, t.rest[:min(t.step, len(t.rest))])
	if t.rest = t.rest[n:]; t.rest == "" && (n == 0 || t.step%2 == 0) {
		return n, io.EOF
	}
	return n, nil
}

// disk records the pieces in which it receives its bytes.
type disk struct{ room int }

func (d *disk) Write(p []byte) (int, error) {
	record("Writer", string(p))
	n := min(len(p), d.room)
	if d.room -= n; n < len(p) {
		return n, errors.New("disk full")
	}
	return n, nil
}

func examples() {
	scanner := bufio.NewScanner(strings.NewReader("one\r\n\ntwo"))
	for scanner.Scan() {
		fmt.Printf("%q\n", scanner.Text())
	}
	fmt.Println(scanner.Err())
}

func input() string {
	return text(20, "a", "word", " ", "\n", "\r\n", "\r", "世", "\u2003", "\xff", "0123456789")
}

func round() {
	scanner := bufio.NewScanner(&trickle{input(), 1 + below(20)})
	scanner.Split([]bufio.SplitFunc{bufio.ScanLines, bufio.ScanWords, bufio.ScanRunes, bufio.ScanBytes}[below(4)])
	scanner.Buffer(make([]byte, below(8)), 8+below(30))
	for scanner.Scan() {
		record("Scanner", scanner.Text())
	}
	record("Scanner", scanner.Err())

	writer := bufio.NewWriterSize(&disk{below(200)}, 4+below(30))
	record("Writer", fmt.Sprint(writer.WriteString(input())), writer.WriteByte('x'), fmt.Sprint(writer.WriteRune('世')))
	record("Writer", fmt.Sprint(writer.Write([]byte(input()))), writer.Buffered(), writer.Available(), writer.Flush())

	reader := bufio.NewReaderSize(&trickle{input(), 1 + below(20)}, 16)
	for range 12 {
		p := make([]byte, below(20))
		switch below(9) {
		case 0:
			record("Reader", "Read", fmt.Sprint(reader.Read(p)), p)
		case 1:
			record("Reader", "ReadByte", fmt.Sprint(reader.ReadByte()))
		case 2:
			record("Reader", "ReadRune", fmt.Sprint(reader.ReadRune()))
		case 3:
			record("Reader", "ReadString", fmt.Sprint(reader.ReadString('\n')))
		case 4:
			record("Reader", "ReadLine", fmt.Sprint(reader.ReadLine()))
		case 5:
			record("Reader", "Peek", fmt.Sprint(reader.Peek(len(p))))
		case 6:
			record("Reader", "Discard", fmt.Sprint(reader.Discard(len(p))))
		case 7:
			record("Reader", "UnreadByte", reader.UnreadByte(), reader.Buffered())
		case 8:
			record("Reader", "UnreadRune", reader.UnreadRune())
		}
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
