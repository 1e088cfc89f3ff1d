package fsm

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// numbered returns the entries from k<from> up to, but without, k<to>. Each has a value of 1000 bytes.
func numbered(from, to int) map[string]string {
	entries := map[string]string{}
	for i := from; i < to; i++ {
		entries[fmt.Sprintf("k%05d", i)] = strings.Repeat("v", 1000)
	}
	return entries
}

func hashPart(table string, entries map[string]string) StagePart {
	return StagePart{Table: table, Type: dict.TypeHash, Blocks: packedtest.Blocks(entries)}
}

// temporaryPart returns a part that gives each key its value until the year 2033.
func temporaryPart(table string, entries map[string]string) StagePart {
	encoded := map[string]string{}
	for key, value := range entries {
		item := dict.Item{Temporary: dict.Layer{Value: []byte(value)}, Expires: time.Unix(2e9, 0)}
		encoded[key] = string(item.Encode())
	}
	return StagePart{Table: table, Type: TypeItems, Blocks: packedtest.Blocks(encoded)}
}

// newFilledMachine returns a machine with the tables "t" and "other" of about 50 kB each.
func newFilledMachine(t *testing.T) *machine {
	m := newMachine(t)
	m.chunk(ID{1}, 1, hashPart("t", numbered(0, 50)), hashPart("other", numbered(0, 50)))
	m.do(Command{Body: &StageCommit{ID: ID{1}}})
	return m
}

// TestFSM_FitsGrowth ensures that the size which Fits expects after a command is within 5 % of the real one.
func TestFSM_FitsGrowth(t *testing.T) {
	id, version := ID{2}, tableOf(newFilledMachine(t).f, "t").Version
	large, removed := hashPart("t", numbered(25, 150)), hashPart("t", numbered(0, 25))
	temporary := temporaryPart("t", numbered(200, 225))
	write := &Write{Ops: []Op{{Table: "t", Key: []byte("k00000"), Value: bytes.Repeat([]byte("v"), 30_000)}, {Table: "missing"}}}
	for name, test := range map[string]struct {
		parts []StagePart
		body  Body
	}{
		"write":             {body: write},
		"conditional write": {body: &IfUnchanged{Then: Nested{Body: write}}},
		"new table":         {parts: []StagePart{hashPart("new", numbered(0, 50))}, body: &StageCommit{ID: id, Merge: true}},
		"import":            {parts: []StagePart{large, temporary}, body: &StageCommit{ID: id}},
		"merge":             {parts: []StagePart{large, temporary}, body: &StageCommit{ID: id, Merge: true}},
		"difference":        {parts: []StagePart{large, removed}, body: &StageCommit{ID: id, IfVersion: version}},
		"restore":           {parts: []StagePart{large}, body: &StageCommit{ID: id, IfVersion: version, Restore: true}},
		"restore of all":    {parts: []StagePart{large}, body: &StageCommit{ID: id, Restore: true, DropOthers: true}},
		"commit":            {parts: []StagePart{hashPart("t", nil), removed, large}, body: &Commit{ID: id}},
	} {
		m := newFilledMachine(t)
		m.chunk(id, 1, test.parts...)
		const waiting = 40_000
		expected := sort.Search(1<<20, func(limit int) bool { return m.f.Fits(test.body, waiting, int64(limit)) }) - waiting
		err := m.do(Command{Body: test.body}).Err()
		if size := m.f.State().Size(); err != nil || math.Abs(float64(expected)/float64(size)-1) > 0.05 {
			t.Errorf("%s: expected %d bytes, and the tables take %d: %v", name, expected, size, err)
		}
	}
}

// TestFSM_FitsWhenFull ensures that tables above the limit can still shrink or be replaced, so that an operator can make room.
func TestFSM_FitsWhenFull(t *testing.T) {
	m := newFilledMachine(t)
	chunk := &StageChunk{ID: ID{2}, Number: 1, Parts: []StagePart{hashPart("t", numbered(0, 60))}}
	deletion := &Write{Ops: []Op{{Kind: OpDelete, Table: "t", Key: []byte("k00000")}}}
	for _, body := range []Body{deletion, &Write{}, &IfUnchanged{}, &Drop{Table: "t"}, &StageCommit{ID: ID{9}}, chunk} {
		if !m.f.Fits(body, 0, 1) {
			t.Errorf("%T does not fit", body)
		}
	}
	m.do(Command{Body: chunk})
	if m.f.Fits(chunk, 0, 1) || !m.f.Fits(chunk, 0, 1<<20) {
		t.Error("stages that outgrow the tables must fit only within the limit")
	}
}

// TestCommand_Size ensures that the estimate, which limits a log entry, is never below the encoded length, and not far above it.
func TestCommand_Size(t *testing.T) {
	long := strings.Repeat("x", 200)
	op := Op{Table: long, Key: []byte(long), Value: []byte(long)}
	part := StagePart{Table: long, Type: dict.TypeHash, Blocks: slices.Repeat([][]byte{[]byte(long)}, 100)}
	for _, body := range []Body{&Write{}, &Write{Ops: make([]Op, 50)}, &Write{Ops: []Op{op, op}}, &StageChunk{Parts: []StagePart{part, part}}} {
		command := &Command{Origin: Origin{Node: long, Token: long}, Body: body}
		encoded := EncodeCommand(command)
		if err := CheckCommand(encoded); err != nil || command.Size() < len(encoded) || command.Size() > 2*len(encoded) {
			t.Errorf("%T: estimated %d bytes, encoded %d: %v", body, command.Size(), len(encoded), err)
		}
	}
}
