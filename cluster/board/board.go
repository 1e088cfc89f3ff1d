// Package board lets each node tell all others a few facts about itself, such as its Postfix configuration.
//
// A node posts one record for each subject, and is its only author. Every node has the newest record of every server, also while that
// server is down, and after a restart. The records of a server are forgotten when it is removed.
//
// The records are not in the raft log. They describe hosts, so they do not belong in a snapshot file or in the history. The price is
// that a new record takes a moment to arrive.
//
// Two nodes make their boards equal in an exchange (exchange.go), and the regular exchanges go through the leader (rounds.go).
package board

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/dict/base/private"
)

// A Subject is a kind of record.
type Subject string

// A key identifies a record: SUBJECT SERVER-ID.
type key string

func keyOf(subject Subject, id string) key {
	return key(string(subject) + " " + id)
}

// A record is what one server has posted about one subject.
type record struct {
	Subject Subject         `json:"subject"`
	Author  string          `json:"author"` // server id
	Serial  uint64          `json:"serial"`
	Content json.RawMessage `json:"content"`
}

func (r record) key() key {
	return keyOf(r.Subject, r.Author)
}

// A Board is the copy that one node has. It is safe for concurrent use.
type Board struct {
	node   *cluster.Node
	path   string
	logger *slog.Logger

	currentCh   chan struct{} // see WaitCurrent
	markCurrent func()        // closes currentCh; it may be called repeatedly

	lastRound atomic.Pointer[round] // see Leader; nil while there is no leader

	saveMu sync.Mutex // keeps older records from overwriting newer ones in the file

	mu        sync.Mutex // guards the fields below
	records   map[key]record
	changedCh chan struct{} // closed and replaced when records changes
}

// Open returns a board with the records in a file, which need not exist. The board does not talk to others until Run
// is called. With an empty path, it is for a node on its own, and needs no Run.
func Open(node *cluster.Node, path string, logger *slog.Logger) *Board {
	b := &Board{
		node:      node,
		path:      path,
		logger:    logger,
		currentCh: make(chan struct{}),
		records:   map[key]record{},
		changedCh: make(chan struct{}),
	}
	b.markCurrent = sync.OnceFunc(func() { close(b.currentCh) })

	if path == "" {
		b.markCurrent()
		return b
	}

	saved, err := readRecords(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		logger.Info("cannot read what the other nodes have published; fetching it again", "file", path, "err", err)
	}
	for _, r := range saved {
		b.records[r.key()] = r
	}
	return b
}

// Post replaces this node's record about a subject, unless it already has this content.
func Post[T any](b *Board, subject Subject, content T) error {
	encoded, err := json.Marshal(content)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	previous := b.records[keyOf(subject, b.node.ID())]
	if !bytes.Equal(previous.Content, encoded) {
		// The time keeps a node that has lost its file from using a serial number twice.
		serial := max(previous.Serial+1, uint64(time.Now().UnixMicro()))
		b.storeLocked(record{Subject: subject, Author: b.node.ID(), Serial: serial, Content: encoded})
	}
	return nil
}

// An Entry is what a server has posted about a subject.
type Entry struct {
	cluster.Server

	// Content is JSON, or nil if the server has posted nothing. It must not be modified.
	Content json.RawMessage

	// Serial is different for each Content of this server.
	Serial uint64
}

// Read returns an entry for each server, sorted by name. This node is among them even before it has joined.
func (b *Board) Read(subject Subject) []Entry {
	servers := b.servers()
	b.mu.Lock()
	defer b.mu.Unlock()
	entries := make([]Entry, len(servers))
	for i, server := range servers {
		r := b.records[keyOf(subject, server.ID)]
		entries[i] = Entry{Server: server, Content: r.Content, Serial: r.Serial}
	}
	return entries
}

// Posts yields each server with what it has posted on a subject. It skips a server that has posted nothing.
func Posts[T any](b *Board, subject Subject) iter.Seq2[cluster.Server, T] {
	return func(yield func(cluster.Server, T) bool) {
		for _, entry := range b.Read(subject) {
			var content T
			if json.Unmarshal(entry.Content, &content) == nil && !yield(entry.Server, content) {
				return
			}
		}
	}
}

// Changed returns a channel that is closed when any record changes.
func (b *Board) Changed() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.changedCh
}

func (b *Board) servers() []cluster.Server {
	var servers []cluster.Server
	if b.path != "" {
		servers = b.node.Servers()
	}
	if !slices.ContainsFunc(servers, b.isSelf) {
		servers = append(servers, cluster.Server{ID: b.node.ID(), Name: b.node.Name(), IsAlive: true})
	}
	return servers
}

func (b *Board) isSelf(server cluster.Server) bool {
	return server.ID == b.node.ID()
}

func (b *Board) storeLocked(r record) {
	b.records[r.key()] = r
	close(b.changedCh)
	b.changedCh = make(chan struct{})
}

// merge takes the records that are newer than this board's.
func (b *Board) merge(records []record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range records {
		known, isKnown := b.records[r.key()]
		switch {
		case r.Serial <= known.Serial:
		case isKnown && r.Author == b.node.ID():
			// This node has lost its file, and its clock has been set back.
			known.Serial = r.Serial + 1
			b.storeLocked(known)
		default:
			b.storeLocked(r)
		}
	}
}

// current returns the records of the servers, sorted by key. The board may have others too: a record can arrive before the log entry that
// adds its author.
func (b *Board) current() []record {
	isServer := map[string]bool{}
	for _, server := range b.servers() {
		isServer[server.ID] = true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var records []record
	for _, key := range slices.Sorted(maps.Keys(b.records)) {
		if isServer[b.records[key].Author] {
			records = append(records, b.records[key])
		}
	}
	return records
}

// save writes the records to the file. After a failure, they are still known until a restart, and the next change saves them again.
func (b *Board) save() {
	b.saveMu.Lock()
	defer b.saveMu.Unlock()
	text, err := json.Marshal(b.current())
	if err == nil {
		err = private.WriteFile(b.path, text)
	}
	if err != nil {
		b.logger.Debug("cannot save what the nodes have published", "file", b.path, "err", err)
	}
}
