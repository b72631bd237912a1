// Builder, which assembles a string in linear time.

package strings

type Builder struct {
	addr *Builder // set by the first write, to detect copies
	buf  []byte
}

func (b *Builder) String() string                { return string(b.buf) }
func (b *Builder) Len() int                      { return len(b.buf) }
func (b *Builder) Cap() int                      { return cap(b.buf) }
func (b *Builder) Reset()                        { *b = Builder{} }
func (b *Builder) Write(p []byte) (int, error)   { return b.WriteString(string(p)) }
func (b *Builder) WriteRune(r rune) (int, error) { return b.WriteString(string(r)) }

func (b *Builder) WriteString(s string) (int, error) {
	b.claim()
	b.buf = append(b.buf, s...)
	return len(s), nil
}

func (b *Builder) WriteByte(c byte) error {
	b.claim()
	b.buf = append(b.buf, c)
	return nil
}

func (b *Builder) Grow(n int) {
	b.claim()
	if n < 0 {
		panic("strings.Builder.Grow: negative count")
	}
	if old := b.buf; len(old)+n > cap(old) {
		// Appending to nil rounds the capacity up to a size class, as Go does here.
		larger := append([]byte(nil), make([]byte, 2*cap(old)+n)...)
		b.buf = append(larger[:0], old...)
	}
}

func (b *Builder) claim() {
	switch b.addr {
	case b:
	case nil:
		b.addr = b
	default:
		panic("strings: illegal use of non-zero Builder copied by value")
	}
}
