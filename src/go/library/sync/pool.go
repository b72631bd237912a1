// Pool. It never drops an item, and returns items in the order that Go does on one processor.

package sync

type Pool struct {
	New func() any

	private *pooled // filled and emptied first
	stack   *pooled
}

type pooled struct {
	value any
	put   clock
	below *pooled
}

func (p *Pool) Put(x any) {
	if x == nil {
		return
	}
	p.begin()
	item := &pooled{value: x}
	item.put.release()
	if p.private == nil {
		p.private = item
	} else {
		item.below = p.stack
		p.stack = item
	}
	endStep()
}

func (p *Pool) Get() (x any) {
	p.begin()
	item, create := p.private, p.New
	p.private = nil
	if item == nil && p.stack != nil {
		item = p.stack
		p.stack = item.below
	}
	if item != nil {
		item.put.acquire()
		x = item.value
	}
	endStep()
	if x == nil && create != nil {
		return create()
	}
	return x
}

func (p *Pool) begin() {
	if p == nil {
		panic("nil Pool")
	}
	beginStep()
}
