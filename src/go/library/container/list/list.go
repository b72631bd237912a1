// Package list implements a doubly linked list.
package list

type Element struct {
	next, prev *Element // nil at the ends
	list       *List    // nil after removal
	Value      any
}

func (e *Element) Next() *Element { return e.next }
func (e *Element) Prev() *Element { return e.prev }

type List struct {
	front, back *Element
	length      int
}

func New() *List                         { return &List{} }
func (l *List) Len() int                 { return l.length }
func (l *List) Front() *Element          { return l.front }
func (l *List) Back() *Element           { return l.back }
func (l *List) PushFront(v any) *Element { return l.link(&Element{Value: v}, nil) }
func (l *List) PushBack(v any) *Element  { return l.link(&Element{Value: v}, l.back) }
func (l *List) MoveToFront(e *Element)   { l.move(e, nil) }
func (l *List) MoveToBack(e *Element)    { l.move(e, l.back) }

func (l *List) Init() *List {
	*l = List{}
	return l
}

// connect makes two elements neighbours. Nil stands for an end of the list.
func (l *List) connect(left, right *Element) {
	if left == nil {
		l.front = right
	} else {
		left.next = right
	}
	if right == nil {
		l.back = left
	} else {
		right.prev = left
	}
}

// link inserts e behind left, or at the front if left is nil.
func (l *List) link(e, left *Element) *Element {
	l.splice(e, left)
	e.list = l
	l.length++
	return e
}

func (l *List) splice(e, left *Element) {
	if left == nil {
		l.connect(e, l.front)
	} else {
		l.connect(e, left.next)
	}
	l.connect(left, e)
}

func (l *List) move(e, left *Element) {
	if e.list == l && e != left && e.prev != left {
		l.connect(e.prev, e.next)
		l.splice(e, left)
	}
}

func (l *List) Remove(e *Element) any {
	if e.list == l {
		l.connect(e.prev, e.next)
		e.next, e.prev, e.list = nil, nil, nil
		l.length--
	}
	return e.Value
}

func (l *List) InsertBefore(v any, mark *Element) *Element {
	if mark.list != l {
		return nil
	}
	return l.link(&Element{Value: v}, mark.prev)
}

func (l *List) InsertAfter(v any, mark *Element) *Element {
	if mark.list != l {
		return nil
	}
	return l.link(&Element{Value: v}, mark)
}

func (l *List) MoveBefore(e, mark *Element) {
	if mark.list == l {
		l.move(e, mark.prev)
	}
}

func (l *List) MoveAfter(e, mark *Element) {
	if mark.list == l {
		l.move(e, mark)
	}
}

func (l *List) PushBackList(other *List) {
	e := other.front
	for range other.length { // other may be l
		l.PushBack(e.Value)
		e = e.next
	}
}

func (l *List) PushFrontList(other *List) {
	e := other.back
	for range other.length {
		l.PushFront(e.Value)
		e = e.prev
	}
}
