// Package fnv implements the Fowler-Noll-Vo hash functions FNV-1 and FNV-1a.
package fnv

import "hash"

// appendBigEndian appends the low size bytes of sum.
func appendBigEndian(out []byte, sum uint64, size int) []byte {
	for size > 0 {
		size--
		out = append(out, byte(sum>>(8*size)))
	}
	return out
}

const (
	basis32, prime32 = 0x811c9dc5, 1<<24 + 0x193
	basis64, prime64 = 0xcbf29ce484222325, 1<<40 + 0x1b3
)

type sum32 uint32

func New32() hash.Hash32 {
	s := sum32(basis32)
	return &s
}

func (s *sum32) Reset()               { *s = basis32 }
func (s *sum32) Size() int            { return 4 }
func (s *sum32) BlockSize() int       { return 1 }
func (s *sum32) Sum32() uint32        { return uint32(*s) }
func (s *sum32) Sum(in []byte) []byte { return appendBigEndian(in, uint64(*s), 4) }

func (s *sum32) Write(data []byte) (int, error) {
	sum := *s
	for _, c := range data {
		sum = sum*prime32 ^ sum32(c)
	}
	*s = sum
	return len(data), nil
}

type sum32a uint32

func New32a() hash.Hash32 {
	s := sum32a(basis32)
	return &s
}

func (s *sum32a) Reset()               { *s = basis32 }
func (s *sum32a) Size() int            { return 4 }
func (s *sum32a) BlockSize() int       { return 1 }
func (s *sum32a) Sum32() uint32        { return uint32(*s) }
func (s *sum32a) Sum(in []byte) []byte { return appendBigEndian(in, uint64(*s), 4) }

func (s *sum32a) Write(data []byte) (int, error) {
	sum := *s
	for _, c := range data {
		sum = (sum ^ sum32a(c)) * prime32
	}
	*s = sum
	return len(data), nil
}

type sum64 uint64

func New64() hash.Hash64 {
	s := sum64(basis64)
	return &s
}

func (s *sum64) Reset()               { *s = basis64 }
func (s *sum64) Size() int            { return 8 }
func (s *sum64) BlockSize() int       { return 1 }
func (s *sum64) Sum64() uint64        { return uint64(*s) }
func (s *sum64) Sum(in []byte) []byte { return appendBigEndian(in, uint64(*s), 8) }

func (s *sum64) Write(data []byte) (int, error) {
	sum := *s
	for _, c := range data {
		sum = sum*prime64 ^ sum64(c)
	}
	*s = sum
	return len(data), nil
}

type sum64a uint64

func New64a() hash.Hash64 {
	s := sum64a(basis64)
	return &s
}

func (s *sum64a) Reset()               { *s = basis64 }
func (s *sum64a) Size() int            { return 8 }
func (s *sum64a) BlockSize() int       { return 1 }
func (s *sum64a) Sum64() uint64        { return uint64(*s) }
func (s *sum64a) Sum(in []byte) []byte { return appendBigEndian(in, uint64(*s), 8) }

func (s *sum64a) Write(data []byte) (int, error) {
	sum := *s
	for _, c := range data {
		sum = (sum ^ sum64a(c)) * prime64
	}
	*s = sum
	return len(data), nil
}
