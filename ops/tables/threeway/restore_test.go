package threeway_test

// These tests check what the undo of a restore does to one key. Each value returns to its state before the restore, unless a later
// change has written it. The key counts as "kept" if a later change has written a value that the restore had changed, and as "reverted" if
// it has written only other values.

import (
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables/hold"
	"postraft/ops/tables/threeway"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// keyValues describes the values of a key. An empty field means that the key lacks the value.
type keyValues struct {
	permanent string
	temporary string // from a put that expires in an hour
	bannedBy  string // the fail2ban jail that has banned the key for a day
}

// absent is a key without any value.
var absent = keyValues{}

func (v keyValues) item() dict.Item {
	var item dict.Item
	if v.permanent != "" {
		item = dict.PlainItem([]byte(v.permanent))
	}
	if v.temporary != "" {
		item = item.PutTemporary([]byte(v.temporary), now.Add(time.Hour))
	}
	if v.bannedBy != "" {
		ban := hold.Hold{Jail: hold.Jail{Name: v.bannedBy, Host: "mx1"}, Until: now.Add(dict.Day), Value: []byte("REJECT")}
		item = hold.Add(item, ban, now)
	}
	return item
}

// newRecord returns the record of a change of the key k.
func newRecord(way fsm.Way, from, to keyValues) fsm.Record {
	return fsm.Record{
		Time:     now,
		Origin:   fsm.Origin{Way: way},
		Change:   fsm.NewChange([]byte("k"), from.item(), to.item()),
		Together: 1, // the number of tables that the command has changed atomically
	}
}

// putOrDelete returns the record of a put or a delete without a condition, which the history marks with a Together of zero.
func putOrDelete(from, to keyValues) fsm.Record {
	record := newRecord(fsm.WayCommand, from, to)
	record.Together = 0
	return record
}

// otherCommand returns the record of any other command, such as a ban, a batch or "delete --temporary".
func otherCommand(from, to keyValues) fsm.Record { return newRecord(fsm.WayCommand, from, to) }

func imported(from, to keyValues) fsm.Record   { return newRecord(fsm.WayImport, from, to) }
func undone(from, to keyValues) fsm.Record     { return newRecord(fsm.WayUndo, from, to) }
func restored(from, to keyValues) fsm.Record   { return newRecord(fsm.WaySnapshot, from, to) }
func proxywrite(from, to keyValues) fsm.Record { return newRecord(fsm.WayProxywrite, from, to) }
func evicted(from, to keyValues) fsm.Record    { return newRecord(fsm.WayExpiry, from, to) }

// dropped returns what the drop of a table does to the key.
func dropped(from keyValues) fsm.Record {
	record := putOrDelete(from, absent)
	record.Dropped = true
	return record
}

func nextDay(record fsm.Record) fsm.Record {
	record.Time = now.Add(dict.Day)
	return record
}

var undoCases = map[string]struct {
	beforeRestore keyValues
	afterRestore  keyValues
	history       []fsm.Record // since the restore; in the cases named "gap", a record is missing
	current       keyValues    // just before the undo
	want          keyValues    // after the undo
	wantOverlap   threeway.Overlap
}{
	"no change": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		current:       keyValues{permanent: "b"},
		want:          keyValues{permanent: "a", temporary: "x"},
	},
	"put": {
		beforeRestore: keyValues{permanent: "b", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
		},
		current:     keyValues{permanent: "c"},
		want:        keyValues{permanent: "c"},
		wantOverlap: threeway.Kept,
	},
	"put and delete": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  absent,
		history: []fsm.Record{
			putOrDelete(absent, keyValues{permanent: "c"}),
			putOrDelete(keyValues{permanent: "c"}, absent),
		},
		current:     absent,
		want:        absent,
		wantOverlap: threeway.Kept,
	},
	"second restore, its ban lifted, and its undo": {
		beforeRestore: keyValues{permanent: "today"},
		afterRestore:  keyValues{permanent: "january"},
		history: []fsm.Record{
			restored(keyValues{permanent: "january"}, keyValues{permanent: "february", bannedBy: "sasl"}),
			otherCommand(keyValues{permanent: "february", bannedBy: "sasl"}, keyValues{permanent: "february"}),
			undone(keyValues{permanent: "february"}, keyValues{permanent: "january"}),
		},
		current:     keyValues{permanent: "january"},
		want:        keyValues{permanent: "today"},
		wantOverlap: threeway.Reverted,
	},
	"put with an expiry": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "b"}, keyValues{permanent: "b", temporary: "y"}),
		},
		current:     keyValues{permanent: "b", temporary: "y"},
		want:        keyValues{permanent: "a", temporary: "y"},
		wantOverlap: threeway.Reverted,
	},
	"temporary value ended": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b", temporary: "x"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "b", temporary: "x"}, keyValues{permanent: "b"}),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "a"},
		wantOverlap: threeway.Kept,
	},
	"put of the hidden value": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b", temporary: "x"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b", temporary: "x"}, keyValues{permanent: "b"}),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "b"},
		wantOverlap: threeway.Kept,
	},
	"temporary entry deleted": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  absent,
		history: []fsm.Record{
			otherCommand(absent, keyValues{temporary: "y"}),
			putOrDelete(keyValues{temporary: "y"}, absent),
		},
		current:     absent,
		want:        absent,
		wantOverlap: threeway.Kept,
	},
	"temporary entry ended": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  absent,
		history: []fsm.Record{
			otherCommand(absent, keyValues{temporary: "y"}),
			otherCommand(keyValues{temporary: "y"}, absent),
		},
		current:     absent,
		want:        keyValues{permanent: "a"},
		wantOverlap: threeway.Reverted,
	},
	"recipient replaced": {
		beforeRestore: keyValues{permanent: "a,b", temporary: "x"},
		afterRestore:  keyValues{permanent: "a,b"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "a,b"}, keyValues{permanent: "a,c"}),
		},
		current:     keyValues{permanent: "a,c"},
		want:        keyValues{permanent: "a,c"},
		wantOverlap: threeway.Kept,
	},
	"recipient removed": {
		beforeRestore: keyValues{permanent: "a,b", temporary: "x"},
		afterRestore:  keyValues{permanent: "a,b"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "a,b"}, keyValues{permanent: "a"}),
		},
		current:     keyValues{permanent: "a"},
		want:        keyValues{permanent: "a"},
		wantOverlap: threeway.Kept,
	},
	"member added": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "a"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "a"}, keyValues{permanent: "a,b"}),
		},
		current:     keyValues{permanent: "a,b"},
		want:        keyValues{permanent: "a,b"},
		wantOverlap: threeway.Kept,
	},
	"two members removed": {
		beforeRestore: keyValues{permanent: "a,b,c", temporary: "x"},
		afterRestore:  keyValues{permanent: "a,b,c"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "a,b,c"}, keyValues{permanent: "a"}),
		},
		current:     keyValues{permanent: "a"},
		want:        keyValues{permanent: "a"},
		wantOverlap: threeway.Kept,
	},
	"batch with another list": {
		beforeRestore: keyValues{permanent: "a,b", temporary: "x"},
		afterRestore:  keyValues{permanent: "a,b"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "a,b"}, keyValues{permanent: "c"}),
		},
		current:     keyValues{permanent: "c"},
		want:        keyValues{permanent: "c"},
		wantOverlap: threeway.Kept,
	},
	"batch with another action": {
		beforeRestore: keyValues{permanent: "hold", temporary: "x"},
		afterRestore:  keyValues{permanent: "hold"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "hold"}, keyValues{permanent: "OK"}),
		},
		current:     keyValues{permanent: "OK"},
		want:        keyValues{permanent: "OK"},
		wantOverlap: threeway.Kept,
	},
	"batch with a deletion": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "a"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "a"}, absent),
		},
		current:     absent,
		want:        absent,
		wantOverlap: threeway.Kept,
	},
	"ban": {
		beforeRestore: keyValues{temporary: "x"},
		afterRestore:  absent,
		history: []fsm.Record{
			otherCommand(absent, keyValues{bannedBy: "sasl"}),
		},
		current: keyValues{bannedBy: "sasl"},
		want:    keyValues{temporary: "x", bannedBy: "sasl"},
	},
	"ban and unban": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  absent,
		history: []fsm.Record{
			otherCommand(absent, keyValues{bannedBy: "sasl"}),
			otherCommand(keyValues{bannedBy: "sasl"}, absent),
		},
		current:     absent,
		want:        keyValues{permanent: "a", temporary: "x"},
		wantOverlap: threeway.Reverted,
	},
	"unban of a ban that was ended": {
		beforeRestore: keyValues{bannedBy: "sasl"},
		afterRestore:  absent,
		history: []fsm.Record{
			otherCommand(absent, keyValues{bannedBy: "sasl"}),
			otherCommand(keyValues{bannedBy: "sasl"}, absent),
		},
		current:     absent,
		want:        absent,
		wantOverlap: threeway.Kept,
	},
	"import": {
		beforeRestore: keyValues{permanent: "b", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			imported(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
		},
		current:     keyValues{permanent: "c"},
		want:        keyValues{permanent: "c", temporary: "x"},
		wantOverlap: threeway.Reverted,
	},
	"imports that return": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			imported(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			imported(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "b"},
		wantOverlap: threeway.Kept,
	},
	"put and undo": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			undone(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
		},
		current: keyValues{permanent: "b"},
		want:    keyValues{permanent: "a", temporary: "x"},
	},
	"undo of an earlier write": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			putOrDelete(keyValues{permanent: "c"}, keyValues{permanent: "d"}),
			undone(keyValues{permanent: "d"}, keyValues{permanent: "b"}),
		},
		current: keyValues{permanent: "b"},
		want:    keyValues{permanent: "a"},
	},
	"import and table restore": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  absent,
		history: []fsm.Record{
			imported(absent, keyValues{permanent: "c"}),
			newRecord(fsm.WayRestore, keyValues{permanent: "c"}, absent),
		},
		current: absent,
		want:    keyValues{permanent: "a"},
	},
	"another snapshot and the first again": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  absent,
		history: []fsm.Record{
			newRecord(fsm.WaySnapshot, absent, keyValues{permanent: "c"}),
			newRecord(fsm.WaySnapshot, keyValues{permanent: "c"}, absent),
		},
		current: absent,
		want:    keyValues{permanent: "a"},
	},
	"table restore to after a delete": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  absent,
		history: []fsm.Record{
			putOrDelete(absent, keyValues{permanent: "c"}),
			putOrDelete(keyValues{permanent: "c"}, absent),
			imported(absent, keyValues{permanent: "d"}),
			newRecord(fsm.WayRestore, keyValues{permanent: "d"}, absent),
		},
		current:     absent,
		want:        absent,
		wantOverlap: threeway.Kept,
	},
	"table restore after a put of the restored value": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			putOrDelete(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "d"}),
			newRecord(fsm.WayRestore, keyValues{permanent: "d"}, keyValues{permanent: "b"}),
		},
		current: keyValues{permanent: "b"},
		want:    keyValues{permanent: "a"},
	},
	"batch with another owner": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "a"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "a"}, keyValues{permanent: "c"}),
		},
		current:     keyValues{permanent: "c"},
		want:        keyValues{permanent: "c"},
		wantOverlap: threeway.Kept,
	},
	"delete by postmap": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "a"},
		history: []fsm.Record{
			proxywrite(keyValues{permanent: "a"}, absent),
		},
		current:     absent,
		want:        absent,
		wantOverlap: threeway.Kept,
	},
	"repeated write by postmap": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			proxywrite(keyValues{permanent: "b"}, keyValues{permanent: "b"}),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "b"},
		wantOverlap: threeway.Kept,
	},
	"ban lifted by a delete": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  absent,
		history: []fsm.Record{
			otherCommand(absent, keyValues{bannedBy: "sasl"}),
			putOrDelete(keyValues{bannedBy: "sasl"}, absent),
		},
		current:     absent,
		want:        keyValues{permanent: "a", temporary: "x"},
		wantOverlap: threeway.Reverted,
	},
	"ban lifted by a put in a cidr table": {
		beforeRestore: keyValues{permanent: "REJECT"},
		afterRestore:  keyValues{permanent: "OK"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "OK"}, keyValues{permanent: "OK", bannedBy: "sasl"}),
			otherCommand(keyValues{permanent: "OK", bannedBy: "sasl"}, keyValues{permanent: "OK"}),
		},
		current:     keyValues{permanent: "OK"},
		want:        keyValues{permanent: "REJECT"},
		wantOverlap: threeway.Reverted,
	},
	"ban and unban of a manual block": {
		beforeRestore: keyValues{temporary: "x"},
		afterRestore:  absent,
		history: []fsm.Record{
			otherCommand(absent, keyValues{bannedBy: "sasl"}),
			otherCommand(keyValues{bannedBy: "sasl"}, absent),
		},
		current: absent,
		want:    keyValues{temporary: "x"},
	},
	"repeated put with an expiry": {
		beforeRestore: keyValues{permanent: "a", temporary: "y"},
		afterRestore:  keyValues{permanent: "b", temporary: "y"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "b", temporary: "y"}, keyValues{permanent: "b", temporary: "y"}),
		},
		current:     keyValues{permanent: "b", temporary: "y"},
		want:        keyValues{permanent: "a", temporary: "y"},
		wantOverlap: threeway.Reverted,
	},
	"put of a key that the restore has left alone": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "a"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "a"}, keyValues{permanent: "c"}),
		},
		current: keyValues{permanent: "c"},
		want:    keyValues{permanent: "c"},
	},
	"forward between a restore and its undo": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			restored(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			otherCommand(keyValues{permanent: "c"}, keyValues{permanent: "c", temporary: "y"}),
			undone(keyValues{permanent: "c", temporary: "y"}, keyValues{permanent: "b", temporary: "y"}),
		},
		current:     keyValues{permanent: "b", temporary: "y"},
		want:        keyValues{permanent: "a", temporary: "y"},
		wantOverlap: threeway.Reverted,
	},
	"ban between a put and its undo": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			otherCommand(keyValues{permanent: "c"}, keyValues{permanent: "c", bannedBy: "sasl"}),
			undone(keyValues{permanent: "c", bannedBy: "sasl"}, keyValues{permanent: "b", bannedBy: "sasl"}),
		},
		current:     keyValues{permanent: "b", bannedBy: "sasl"},
		want:        keyValues{permanent: "a", temporary: "x", bannedBy: "sasl"},
		wantOverlap: threeway.Reverted,
	},
	"import between a forward and its undo": {
		beforeRestore: keyValues{permanent: "b", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			otherCommand(keyValues{permanent: "b"}, keyValues{permanent: "b", temporary: "y"}),
			imported(keyValues{permanent: "b", temporary: "y"}, keyValues{permanent: "c", temporary: "y"}),
			undone(keyValues{permanent: "c", temporary: "y"}, keyValues{permanent: "c"}),
		},
		current:     keyValues{permanent: "c"},
		want:        keyValues{permanent: "c", temporary: "x"},
		wantOverlap: threeway.Reverted,
	},
	"ended forward between a put and its undo": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			otherCommand(keyValues{permanent: "c"}, keyValues{permanent: "c", temporary: "y"}),
			otherCommand(keyValues{permanent: "c", temporary: "y"}, keyValues{permanent: "c"}),
			undone(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "a"},
		wantOverlap: threeway.Kept,
	},
	"undo of a put that was repeated since": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			putOrDelete(keyValues{permanent: "c"}, keyValues{permanent: "d"}),
			putOrDelete(keyValues{permanent: "d"}, keyValues{permanent: "c"}),
			undone(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
		},
		current: keyValues{permanent: "b"},
		want:    keyValues{permanent: "a"},
	},
	"undo after a repeated write by postmap": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			proxywrite(keyValues{permanent: "b"}, keyValues{permanent: "b"}),
			otherCommand(keyValues{permanent: "b"}, keyValues{permanent: "b", temporary: "y"}),
			undone(keyValues{permanent: "b", temporary: "y"}, keyValues{permanent: "b"}),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "b"},
		wantOverlap: threeway.Kept,
	},
	"undo of one of the two values of a put": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "b", temporary: "y"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b", temporary: "y"}, keyValues{permanent: "c"}),
			undone(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "b"},
		wantOverlap: threeway.Kept,
	},
	"undo that brings back another value": {
		beforeRestore: keyValues{permanent: "a", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			undone(keyValues{permanent: "c"}, keyValues{permanent: "d"}),
		},
		current:     keyValues{permanent: "d"},
		want:        keyValues{permanent: "d"},
		wantOverlap: threeway.Kept,
	},
	"undo of a put that has moved a rule": {
		beforeRestore: keyValues{permanent: "b", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			imported(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			otherCommand(keyValues{permanent: "c"}, keyValues{permanent: "c"}),
			undone(keyValues{permanent: "c"}, keyValues{permanent: "c"}),
		},
		current:     keyValues{permanent: "c"},
		want:        keyValues{permanent: "c", temporary: "x"},
		wantOverlap: threeway.Reverted,
	},
	"undo of an undo": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			undone(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
			undone(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
		},
		current:     keyValues{permanent: "c"},
		want:        keyValues{permanent: "c"},
		wantOverlap: threeway.Kept,
	},
	"repeated write by postmap between a put and its undo": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b"}, keyValues{permanent: "c"}),
			proxywrite(keyValues{permanent: "c"}, keyValues{permanent: "c"}),
			undone(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
		},
		current: keyValues{permanent: "b"},
		want:    keyValues{permanent: "a"},
	},
	"undo of a put whose forward has expired": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b", temporary: "x"},
		history: []fsm.Record{
			putOrDelete(keyValues{permanent: "b", temporary: "x"}, keyValues{permanent: "c"}),
			nextDay(undone(keyValues{permanent: "c"}, keyValues{permanent: "b"})),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "a"},
		wantOverlap: threeway.Kept, // At the time of this test's undo, the forward is visibly missing.
	},
	"table restore after a drop": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			proxywrite(keyValues{permanent: "b"}, keyValues{permanent: "b"}),
			dropped(keyValues{permanent: "b"}),
			restored(absent, keyValues{permanent: "b"}),
		},
		current:     keyValues{permanent: "b"},
		want:        keyValues{permanent: "b"},
		wantOverlap: threeway.Kept,
	},
	"eviction": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			evicted(keyValues{permanent: "b"}, absent),
		},
		current: absent,
		want:    keyValues{permanent: "a"},
	},
	"gap after an eviction": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			evicted(keyValues{permanent: "b"}, absent),
		},
		current:     keyValues{permanent: "c"},
		want:        keyValues{permanent: "c"},
		wantOverlap: threeway.Kept,
	},
	"eviction of an unchanged value": {
		beforeRestore: keyValues{permanent: "b", temporary: "x"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			evicted(keyValues{permanent: "b"}, absent),
		},
		current:     absent,
		want:        keyValues{temporary: "x"},
		wantOverlap: threeway.Reverted,
	},
	"gap": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		current:       keyValues{permanent: "c"},
		want:          keyValues{permanent: "c"},
		wantOverlap:   threeway.Kept,
	},
	"gap before an undo": {
		beforeRestore: keyValues{permanent: "a"},
		afterRestore:  keyValues{permanent: "b"},
		history: []fsm.Record{
			undone(keyValues{permanent: "c"}, keyValues{permanent: "b"}),
		},
		current: keyValues{permanent: "b"},
		want:    keyValues{permanent: "a"},
	},
}

// TestLaterChanges_Undo ensures that the undo keeps exactly the values that each kind of later change has written.
func TestLaterChanges_Undo(t *testing.T) {
	for name, test := range undoCases {
		changes, err := threeway.NewReader(nil).LaterChanges(threeway.History{Records: test.history})
		if err != nil {
			t.Fatal(err)
		}
		versions := threeway.KeyVersions{
			BeforeRestore: test.beforeRestore.item(),
			AfterRestore:  test.afterRestore.item(),
			Current:       test.current.item(),
		}
		got := changes.Undo([]byte("k"), versions, now)
		if !got.Item.Equal(test.want.item()) || got.Overlap != test.wantOverlap {
			t.Errorf("%s: got %+v, want %+v with the overlap %d", name, got, test.want, test.wantOverlap)
		}
	}
}

// TestLaterChanges_OnlyBans ensures that the outcome tells a key that only a jail has changed from one that a person has.
func TestLaterChanges_OnlyBans(t *testing.T) {
	for current, want := range map[keyValues]bool{{bannedBy: "sasl"}: true, {temporary: "y"}: false, {permanent: "c", bannedBy: "sasl"}: false} {
		changes, err := threeway.NewReader(nil).LaterChanges(threeway.History{Records: []fsm.Record{otherCommand(absent, current)}})
		if err != nil {
			t.Fatal(err)
		}
		if got := changes.Undo([]byte("k"), threeway.KeyVersions{Current: current.item()}, now); got.HasOnlyLaterBans != want {
			t.Errorf("%+v: got %t, want %t", current, got.HasOnlyLaterBans, want)
		}
	}
}

// TestLaterChanges_IgnoredWays ensures that an ignored change writes nothing, and that a restore can still revert the writes after it.
func TestLaterChanges_IgnoredWays(t *testing.T) {
	synced := keyValues{permanent: "b"}
	forwarded := keyValues{permanent: "b", temporary: "y"}
	for name, history := range map[string][]fsm.Record{
		"two syncs": {
			newRecord(fsm.WayServer, absent, synced),
			newRecord(fsm.WayServer, synced, absent),
		},
		"a restore to before a sync": {
			newRecord(fsm.WayServer, absent, synced),
			otherCommand(synced, forwarded),
			newRecord(fsm.WayRestore, forwarded, absent),
		},
	} {
		changes, err := threeway.NewReader(nil).LaterChanges(threeway.History{Records: history, IgnoredWays: []fsm.Way{fsm.WayServer}})
		if err != nil {
			t.Fatal(err)
		}
		beforeRestore := keyValues{permanent: "a", temporary: "x"}.item()
		got := changes.Undo([]byte("k"), threeway.KeyVersions{BeforeRestore: beforeRestore}, now)
		if !got.Item.Equal(beforeRestore) || got.Overlap != threeway.NoOverlap {
			t.Errorf("%s: got %+v, want the key as before the restore", name, got)
		}
	}
}

func cidrTable(t *testing.T, text string) *fsm.Table {
	t.Helper()
	lines, err := packed.Build(pattern.Entries([]byte(text)))
	if err != nil {
		t.Fatal(err)
	}
	return fsm.DraftTable(lines, dict.TypeCIDR, dict.Settings{})
}

// TestLaterChanges_NetworkInText ensures that an import writes a network only if it changes the result. The restore has added
// "192.0.2.1 OK" as a single rule, and an import then replaces the table with a text. The undo removes the rule unless it was written.
func TestLaterChanges_NetworkInText(t *testing.T) {
	key := []byte("192.0.2.1")
	restoredRule := dict.Item{Permanent: dict.Layer{Value: []byte("OK"), Rank: 5}} // Any rank above zero marks a rule outside the text.
	editor := cidrTable(t, "").EditItems()
	editor.Set(key, restoredRule)
	afterRestore := editor.Table()

	for _, test := range []struct {
		importedText string
		wantKept     bool
	}{
		{importedText: "192.0.2.1/32 OK\n192.0.2.1 HIDDEN\n", wantKept: false},
		{importedText: "192.0.2.1 REJECT\n", wantKept: true},
	} {
		current := cidrTable(t, test.importedText)
		reader := threeway.NewReader(nil)
		changes, err := reader.LaterChanges(threeway.History{
			Records: []fsm.Record{{Origin: fsm.Origin{Way: fsm.WayImport}, Whole: true, Before: afterRestore}},
			Current: current,
			TableAt: func(uint64) (*fsm.Table, bool) { return current, true },
		})
		if err != nil {
			t.Fatal(err)
		}
		version, err := reader.Version(current)
		if err != nil {
			t.Fatal(err)
		}
		got := changes.Undo(key, threeway.KeyVersions{AfterRestore: restoredRule, Current: version.Item(key)}, now)
		hasRule := got.Item.Permanent.Value != nil
		isKept := got.Overlap == threeway.Kept
		if isKept != test.wantKept || hasRule != test.wantKept {
			t.Errorf("%q: got %+v, want kept %t", test.importedText, got, test.wantKept)
		}
	}
}
