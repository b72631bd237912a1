// A node for the broadcast workload: at each tick it sends every neighbor one batch of the values that the
// neighbor has not acknowledged.
//
// Batching trades latency for fewer messages, and the next batch retransmits a lost one. The state is in
// memory only, so a test with --nemesis kill fails.
//
//	go build -o broadcast examples/nodes/broadcast.go
//	distlab test -w broadcast --bin broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"
	"time"
)

const batchInterval = 250 * time.Millisecond

// message has the fields of all types of incoming messages.
type message struct {
	Src  string
	Body struct {
		Type     string
		MsgID    int    `json:"msg_id"`
		NodeID   string `json:"node_id"`
		Topology map[string][]string
		Message  int
		Messages []int
		Through  int // in gossip and gossip_ok: the length of the gossiping node's list at the batch's end
	}
}

type fields map[string]any

// node is used by the main goroutine only, so it needs no lock.
type node struct {
	name         string
	neighbors    []string
	values       []int // in the order of arrival
	seen         map[int]bool
	acknowledged map[string]int // the length of the prefix of values that each neighbor has
}

func (n *node) send(dest string, body fields) {
	if err := json.NewEncoder(os.Stdout).Encode(fields{"src": n.name, "dest": dest, "body": body}); err != nil {
		log.Fatal(err)
	}
}

func (n *node) reply(request message, body fields) {
	body["in_reply_to"] = request.Body.MsgID
	n.send(request.Src, body)
}

func (n *node) handle(m message) {
	switch m.Body.Type {
	case "init":
		n.name = m.Body.NodeID
		n.reply(m, fields{"type": "init_ok"})
	case "topology":
		n.neighbors = m.Body.Topology[n.name]
		n.reply(m, fields{"type": "topology_ok"})
	case "broadcast":
		n.learn(m.Body.Message)
		n.reply(m, fields{"type": "broadcast_ok"})
	case "read":
		n.reply(m, fields{"type": "read_ok", "messages": n.values})
	case "gossip":
		n.learn(m.Body.Messages...)
		n.send(m.Src, fields{"type": "gossip_ok", "through": m.Body.Through})
	case "gossip_ok":
		// Acknowledgements can arrive out of order.
		if m.Body.Through > n.acknowledged[m.Src] {
			n.acknowledged[m.Src] = m.Body.Through
		}
	default:
		n.reply(m, fields{"type": "error", "code": 10, "text": m.Body.Type + " is not supported"})
	}
}

func (n *node) learn(values ...int) {
	for _, value := range values {
		if !n.seen[value] {
			n.seen[value] = true
			n.values = append(n.values, value)
		}
	}
}

func (n *node) gossip() {
	for _, neighbor := range n.neighbors {
		if from := n.acknowledged[neighbor]; from < len(n.values) {
			n.send(neighbor, fields{"type": "gossip", "messages": n.values[from:], "through": len(n.values)})
		}
	}
}

// receive decodes the messages on standard input, and closes inbox after the last one.
func receive(inbox chan<- message) {
	defer close(inbox)
	decoder := json.NewDecoder(os.Stdin)
	for {
		var m message
		if err := decoder.Decode(&m); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		inbox <- m
	}
}

func main() {
	n := node{values: []int{}, seen: map[int]bool{}, acknowledged: map[string]int{}}
	inbox := make(chan message)
	go receive(inbox)
	ticker := time.NewTicker(batchInterval)
	for {
		select {
		case m, open := <-inbox:
			if !open {
				return
			}
			n.handle(m)
		case <-ticker.C:
			n.gossip()
		}
	}
}
