// Package once makes a form take effect once, although a browser has sent it twice.
//
// After a double click, a browser abandons the first request, and shows the reply to the second. Processed by itself, the second would
// fail with "already exists". So it waits for the first, and gets its receipt: the data from which the console builds the confirmation.
//
// Behind a load balancer, the two requests reach different nodes. All nodes therefore use the ledger of the leader:
//
//  1. A request claims the key of its form. If another request holds the claim, it waits.
//  2. The holder processes the form.
//  3. If that has saved something, it stores a receipt, which later claims get instead. Otherwise it releases the claim.
//
// If the leader does not answer, a node uses its own ledger. The ledger never keeps a form from being processed, so the worst
// result of a failure is that the second request is refused as a duplicate.
package once

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"postraft/ops/service"
)

const (
	// lifetime is how long a receipt is kept, and how long a claim outlasts a node that has crashed with it. It is short, because the
	// receipt for a new token has its secret.
	lifetime = time.Minute

	// claimWait is how long the ledger lets a claim wait before it answers isBusy. It must be well below askTimeout.
	claimWait = time.Second

	// askTimeout limits how long a leader that hangs delays a form.
	askTimeout = 5 * time.Second
)

// A question is a request of cluster.TopicForms. Nodes of different releases exchange it, so its JSON must not change.
type question struct {
	Key     string `json:"key"`
	IsDone  bool   `json:"done,omitempty"`    // the holder of the claim has finished; otherwise the question is a claim
	Receipt []byte `json:"receipt,omitempty"` // with IsDone; nil releases the claim
}

// An answer is the reply to a claim. The zero value grants it.
type answer struct {
	IsBusy  bool   `json:"busy,omitempty"` // another request holds the claim
	Receipt []byte `json:"receipt,omitempty"`
}

// An entry is a claim, or the receipt that has replaced it.
type entry struct {
	receipt []byte        // nil for a claim
	goneCh  chan struct{} // closed when the entry is removed or replaced
}

// A Ledger has the forms that are being processed, and the receipts of those that were saved recently. It is safe for concurrent use.
type Ledger struct {
	service *service.Service

	mu      sync.Mutex // guards entries
	entries map[string]*entry
}

// NewLedger returns the ledger of a node. Other nodes can use it once its method Answer handles cluster.TopicForms.
func NewLedger(s *service.Service) *Ledger {
	return &Ledger{service: s, entries: map[string]*entry{}}
}

// Do calls process, unless an earlier call with the same key has left a receipt. It then returns that receipt, and otherwise nil. process
// returns its own receipt, or nil if it has saved nothing. Do fails only if ctx ends while it waits for an earlier call.
func (l *Ledger) Do(ctx context.Context, key string, process func() []byte) (earlier []byte, err error) {
	keeperID := cmp.Or(l.service.LeaderID(), l.service.NodeID())
	for ctx.Err() == nil {
		claim, err := l.ask(ctx, keeperID, question{Key: key})
		switch {
		case err != nil:
			keeperID = l.service.NodeID()
		case claim.Receipt != nil:
			return claim.Receipt, nil
		case !claim.IsBusy:
			done := question{Key: key, IsDone: true, Receipt: process()}
			l.ask(context.WithoutCancel(ctx), keeperID, done) // After a failure, the claim expires.
			return nil, nil
		}
	}
	return nil, fmt.Errorf("wait for the first submission of the form: %w", ctx.Err())
}

// ask returns the answer of the ledger on the node with a server id. It cannot fail for this node.
func (l *Ledger) ask(ctx context.Context, id string, q question) (answer, error) {
	if id == l.service.NodeID() {
		return l.reply(ctx, q), nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	encoded, err := json.Marshal(q)
	if err != nil {
		return answer{}, err
	}
	encoded, err = l.service.AskAboutForm(ctx, id, encoded)
	if err != nil {
		return answer{}, err
	}
	var reply answer
	if err := json.Unmarshal(encoded, &reply); err != nil {
		return answer{}, err
	}
	return reply, nil
}

// Answer is the cluster.Handler for cluster.TopicForms.
func (l *Ledger) Answer(ctx context.Context, _ string, encoded []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(encoded, &q); err != nil {
		return nil, fmt.Errorf("decode the question about a form: %w", err)
	}
	return json.Marshal(l.reply(ctx, q))
}

func (l *Ledger) reply(ctx context.Context, q question) answer {
	if q.IsDone {
		l.finish(q.Key, q.Receipt)
		return answer{}
	}
	earlier := l.claim(q.Key)
	if earlier == nil {
		return answer{}
	}
	if earlier.receipt != nil {
		return answer{Receipt: earlier.receipt}
	}
	select {
	case <-earlier.goneCh:
	case <-time.After(claimWait):
	case <-ctx.Done():
	}
	return answer{IsBusy: true}
}

// claim returns the entry of a key. If there is none, it adds a claim and returns nil.
func (l *Ledger) claim(key string) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	earlier := l.entries[key]
	if earlier == nil {
		l.addLocked(key, nil)
	}
	return earlier
}

// finish replaces a claim by a receipt, or releases it if receipt is nil.
func (l *Ledger) finish(key string, receipt []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeLocked(key)
	if receipt != nil {
		l.addLocked(key, receipt)
	}
}

// addLocked adds an entry, which is removed after its lifetime.
func (l *Ledger) addLocked(key string, receipt []byte) {
	added := &entry{receipt: receipt, goneCh: make(chan struct{})}
	l.entries[key] = added
	time.AfterFunc(lifetime, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.entries[key] == added {
			l.removeLocked(key)
		}
	})
}

func (l *Ledger) removeLocked(key string) {
	if removed := l.entries[key]; removed != nil {
		close(removed.goneCh)
		delete(l.entries, key)
	}
}
