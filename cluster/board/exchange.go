package board

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"postraft/cluster"
)

// An exchange gives two boards the newest records of both. Boards are usually equal already, so the nodes compare digests first, and send
// records only if they must:
//
//	A -> B  digest
//	B -> A  digest, serial numbers                          only the digest, if it equals A's
//	A -> B  digest, serial numbers, records that B lacks
//	B -> A  digest, serial numbers, records that A lacks
//
// Both sides answer a message in the same way (reply), and A stops as soon as the digests are equal.
//
// Invariant: a record is replaced only by one with a higher serial number. So an exchange needs no state, and may be repeated, broken off
// or run beside others. rounds.go decides who exchanges with whom, and when.

const (
	// exchangeTimeout limits how long a node that does not answer delays the next round.
	exchangeTimeout = 3 * time.Second

	// maxMessageBytes limits the records in one message. The rest follows in the next.
	maxMessageBytes = 2 << 20

	// maxRoundTrips ends an exchange whose digests keep differing. They do while only one of the nodes knows of a new or removed server.
	maxRoundTrips = 8
)

// A message is a question or an answer in an exchange.
type message struct {
	Digest  string         `json:"digest"`            // of the sender's board
	Serials map[key]uint64 `json:"has,omitzero"`      // of all records of the sender; nil in the first message
	Records []record       `json:"records,omitempty"` // that the receiver lacks
}

// summary returns the message that describes this board.
func (b *Board) summary() message {
	summary := message{Serials: map[key]uint64{}}
	hash := sha256.New()
	for _, r := range b.current() {
		summary.Serials[r.key()] = r.Serial
		fmt.Fprintln(hash, r.key(), r.Serial)
	}
	summary.Digest = fmt.Sprintf("%x", hash.Sum(nil)[:8])
	return summary
}

// reply takes the records of a message, and returns the message that answers it.
func (b *Board) reply(received message) message {
	b.merge(received.Records)
	reply := b.summary()
	if reply.Digest == received.Digest {
		return message{Digest: reply.Digest}
	}
	if received.Serials != nil {
		reply.Records = b.recordsNewerThan(received.Serials)
	}
	return reply
}

// recordsNewerThan returns the records that a board with the given serial numbers lacks, as far as they fit into a message.
func (b *Board) recordsNewerThan(serials map[key]uint64) []record {
	var newer []record
	size := 0
	for _, r := range b.current() {
		if r.Serial > serials[r.key()] && size < maxMessageBytes {
			newer = append(newer, r)
			size += len(r.Content)
		}
	}
	return newer
}

// Answer is the cluster.Handler for cluster.TopicBoard.
func (b *Board) Answer(_ context.Context, _ string, question []byte) ([]byte, error) {
	var received message
	if err := json.Unmarshal(question, &received); err != nil {
		return nil, fmt.Errorf("decode the records of another node: %w", err)
	}
	return json.Marshal(b.reply(received))
}

// exchange gives this board and that of a server the newest records of both.
func (b *Board) exchange(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	question := message{Digest: b.summary().Digest}
	for range maxRoundTrips {
		answer, err := b.ask(ctx, id, question)
		if err != nil {
			return err
		}
		question = b.reply(answer)
		if question.Digest == answer.Digest {
			break
		}
	}
	return nil
}

func (b *Board) ask(ctx context.Context, id string, question message) (message, error) {
	encoded, err := json.Marshal(question)
	if err != nil {
		return message{}, err
	}
	encoded, err = b.node.Ask(ctx, id, cluster.TopicBoard, encoded)
	if err != nil {
		return message{}, err
	}
	var answer message
	if err := json.Unmarshal(encoded, &answer); err != nil {
		return message{}, fmt.Errorf("decode the records of %s: %w", id, err)
	}
	return answer, nil
}
