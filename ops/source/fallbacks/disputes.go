package fallbacks

import (
	"maps"
	"sync"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
)

// A dispute begins when Postfix gets another answer from a server than the copy has. Usually the copy just lags:
//
//  1. The copy gives no answer for that key, and the relay reports the key to the reader.
//  2. The reader asks the server. It corrects the copy, or marks it as incomplete. Either changes its answer, which ends the dispute.
//  3. If the answer stays, and the server contradicts it again, the dispute is confirmed. The reader then sees other data than this relay,
//     so the relay stops using the copy.
//
// If the server fails before step 2, only this agent's memory would keep a new domain from being rejected. The relay then withholds the
// answer in the copy itself, where the other relays, the standby and the next agent see that too.

const (
	maxDisputes = 1000 // for one copy
	maxKeyLen   = 320  // a copy has no answer for longer keys

	// The reader has dealt with a key after this many syncs, of which the first may have been running already, and this much time.
	settleSyncs = 3
	settleTime  = 20 * time.Second

	// disputeLifetime is how long a settled dispute lasts after the last contradiction. It does not expire while the server is down.
	disputeLifetime = 15 * time.Minute
)

// A verdict is what a copy says about a key. It never holds an answer of the server, which may be a password.
type verdict struct {
	isKnown bool
	answer  fallback.Answer
}

func (v verdict) isMiss() bool {
	return v.isKnown && !v.answer.Found
}

type dispute struct {
	verdict      verdict   // unknown only if the server has found the key
	seenAt       time.Time // of the last contradiction
	reportedAt   time.Time // zero until the reader has the key
	reportedSync uint64    // the number of the reader's syncs at that time
	isSettled    bool      // the reader has dealt with the key
	isConfirmed  bool
}

// covers reports whether the server has contradicted a verdict. That includes a miss if the copy had no answer at the time.
func (d *dispute) covers(v verdict) bool {
	return v == d.verdict || !d.verdict.isKnown && v.isMiss()
}

// disputes holds the disputes about one copy. It is safe for concurrent use.
type disputes struct {
	mu         sync.Mutex // guards the fields below
	byKey      map[string]*dispute
	answeredAt time.Time // when the server has last answered any key
	withheld   int       // the number of answers that were withheld in the copy since the server last worked
}

func newDisputes() *disputes {
	return &disputes{byKey: map[string]*dispute{}}
}

// agree records that the server has given the answer of the copy.
func (d *disputes) agree(key []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.byKey) > 0 {
		d.answeredAt = time.Now()
		delete(d.byKey, string(key))
	}
}

// contradict records that the server has given another answer.
func (d *disputes) contradict(key []byte, disputed verdict) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.answeredAt = time.Now()
	known := d.byKey[string(key)]
	switch {
	case known != nil && known.verdict == disputed:
		known.seenAt = d.answeredAt
		// Postfix may use another encoding than the reader, so only a difference in ASCII shows that they have different data.
		isASCII := dict.IsASCII(key) && dict.IsASCII([]byte(disputed.answer.Value))
		known.isConfirmed = known.isSettled && disputed.isKnown && isASCII
	case known != nil || len(key) <= maxKeyLen && d.hasRoomLocked(disputed):
		d.byKey[string(key)] = &dispute{verdict: disputed, seenAt: d.answeredAt}
	}
}

// hasRoomLocked keeps the keys that a copy merely lacks from crowding out its wrong answers.
func (d *disputes) hasRoomLocked(disputed verdict) bool {
	return len(d.byKey) < maxDisputes/2 || disputed.isKnown && len(d.byKey) < maxDisputes
}

// has reports whether a verdict is disputed. While there is no room for more disputes, any missing key may have been found.
func (d *disputes) has(key []byte, disputed verdict) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	known := d.byKey[string(key)]
	return known != nil && known.covers(disputed) || disputed.isMiss() && len(d.byKey) >= maxDisputes
}

func (d *disputes) isAnyConfirmed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, known := range d.byKey {
		if known.isConfirmed {
			return true
		}
	}
	return false
}

// prune ends the disputes that have expired, or whose verdict has changed.
func (d *disputes) prune(verdictOf func(key string) (v verdict, ok bool)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.byKey, func(key string, known *dispute) bool {
		hasExpired := known.isSettled && d.answeredAt.Sub(known.seenAt) > disputeLifetime
		current, ok := verdictOf(key)
		return hasExpired || ok && !known.covers(current)
	})
}

// toWithhold returns the keys whose wrong answers the reader has yet to correct. Their total is limited, because strangers choose them.
func (d *disputes) toWithhold() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var keys []string
	for key, known := range d.byKey {
		if known.verdict.isKnown && !known.isSettled && d.withheld+len(keys) < maxDisputes {
			keys = append(keys, key)
		}
	}
	return keys
}

func (d *disputes) addWithheld(count int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.withheld += count
}

func (d *disputes) resetWithheld() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.withheld = 0
}

// unreported returns the keys that the reader lacks. isWaiting says that some dispute is not settled yet.
func (d *disputes) unreported() (keys []string, isWaiting bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, known := range d.byKey {
		if known.reportedAt.IsZero() {
			keys = append(keys, key)
		}
		isWaiting = isWaiting || !known.isSettled
	}
	return keys, isWaiting
}

// recordReport records that the reader has received some keys, and how many syncs it has made.
func (d *disputes) recordReport(keys []string, syncs uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, key := range keys {
		if known := d.byKey[key]; known != nil {
			known.reportedAt = time.Now()
			known.reportedSync = syncs
		}
	}
	for _, known := range d.byKey {
		switch {
		case known.reportedAt.IsZero() || known.isSettled:
		case syncs < known.reportedSync:
			known.reportedAt = time.Time{} // The copy has a new reader.
		case syncs >= known.reportedSync+settleSyncs && time.Since(known.reportedAt) >= settleTime:
			known.isSettled = true
		}
	}
}
