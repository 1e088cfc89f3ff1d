package tables_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

const client = "192.0.2.7"

// A banSite is a cluster with the table "banned". The simulated clock stands still while a test runs, so times compare exactly.
type banSite struct {
	t     *testing.T
	node  tables.Node
	start time.Time
}

// forEachBanTable runs a simulation for each type of table that can have bans.
func forEachBanTable(t *testing.T, test func(s banSite)) {
	for _, typ := range []string{dict.TypeHash, dict.TypeCIDR} {
		t.Run(typ, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) { test(newBanSite(t, typ)) })
		})
	}
}

func newBanSite(t *testing.T, typ string) banSite {
	node := on(newCluster(t, 1).Nodes[0])
	opstest.Alter(t, node, &fsm.Create{Table: "banned", Type: fsm.TableType(typ)})
	return banSite{t: t, node: node, start: node.Now().Truncate(time.Second)}
}

// jail turns NAME@HOST into a jail whose node is named like its host.
func jail(name string) tables.Jail {
	name, host, _ := strings.Cut(name, "@")
	return tables.Jail{Name: name, Host: host + ".example.com", Node: host}
}

func (s banSite) banOp(key, holder, value string, lasts time.Duration) *tables.Ban {
	return &tables.Ban{Table: "banned", Key: []byte(key), Value: []byte(value), Expires: s.start.Add(lasts), Jail: jail(holder)}
}

func (s banSite) ban(key, holder, value string, lasts time.Duration) {
	s.t.Helper()
	opstest.Execute(s.t, s.node, s.banOp(key, holder, value, lasts))
}

func (s banSite) unban(key []byte, holder tables.Jail, wantLifted int) {
	s.t.Helper()
	result := opstest.Execute(s.t, s.node, &tables.Unban{Table: "banned", Key: key, Jail: holder})
	if result.Lifted != wantLifted {
		s.t.Errorf("%+v has lifted %d bans, want %d", holder, result.Lifted, wantLifted)
	}
}

// put writes a temporary value as a person does. A nil note keeps the previous one.
func (s banSite) put(value string, lasts time.Duration, note *string) {
	s.t.Helper()
	details := tables.Details{Expires: s.start.Add(lasts), Note: note}
	opstest.Execute(s.t, s.node, &tables.WriteEntry{Table: "banned", Key: []byte(client), Value: []byte(value), Details: details})
}

// want checks the temporary value of the client, and returns its note.
func (s banSite) want(value string, lasts time.Duration) string {
	s.t.Helper()
	item := s.node.Item("banned", []byte(client))
	if string(item.Temporary.Value) != value || value != "" && !item.Expires.Equal(s.start.Add(lasts)) {
		s.t.Fatalf("the client has %q for %v, want %q for %v; note: %s",
			item.Temporary.Value, item.Expires.Sub(s.start), value, lasts, item.Temporary.Note)
	}
	return item.Temporary.Note
}

// TestBan_SeveralHolders ensures that the longest ban decides, and that each holder lifts only its own.
func TestBan_SeveralHolders(t *testing.T) {
	forEachBanTable(t, func(s banSite) {
		s.ban(client, "day@a", `DEFER "later"; until then`, dict.Day)
		s.ban(client, "week@a", "REJECT", 7*dict.Day)
		s.ban(client, "week@b", "REJECT", 6*dict.Day)
		s.ban(client, "short@b", "REJECT short", 5*time.Second)
		s.ban(client, "week@a", "REJECT again", time.Minute)
		s.want("REJECT", 7*dict.Day)

		time.Sleep(10 * time.Second)
		s.unban([]byte(client), jail("short@b"), 0)
		s.unban([]byte(client), tables.Jail{Name: "week", Host: "a.example.com", Node: "twin"}, 0)
		s.want("REJECT", 7*dict.Day)
		s.unban([]byte(client), jail("week@a"), 1)
		s.want("REJECT", 6*dict.Day)
		s.unban([]byte(client), jail("week@b"), 1)
		s.want(`DEFER "later"; until then`, dict.Day)
		s.unban([]byte(client), jail("day@a"), 1)
		s.want("", 0)

		s.ban(client, "late@a", "REJECT", time.Second)
		s.want("", 0)
	})
}

// TestBan_ValueOfAPerson ensures that no jail shortens or lifts a temporary value that was put, whenever that happened.
func TestBan_ValueOfAPerson(t *testing.T) {
	forEachBanTable(t, func(s banSite) {
		const note = `ticket "4711"; jail x on y`
		s.put("REJECT abuse", dict.Day, new(note))
		s.ban(client, "short@a", "REJECT", time.Hour)
		s.unban(nil, jail("@a"), 0)
		s.ban(client, "week@a", "REJECT", 7*dict.Day)
		s.want("REJECT", 7*dict.Day)
		s.unban(nil, jail("@a"), 1)
		if got := s.want("REJECT abuse", dict.Day); got != note {
			s.t.Errorf("the note is now %q", got)
		}

		for _, lasts := range []time.Duration{30 * dict.Day, time.Hour} {
			s.ban(client, "year@a", "REJECT", 365*dict.Day)
			s.put("REJECT mine", lasts, nil)
			s.unban([]byte(client), jail("year@a"), 0)
			s.want("REJECT mine", lasts)
		}
	})
}

// TestBan_EditedNote ensures that a jail can lift its ban whatever a person has made of the note, with a put or an import.
func TestBan_EditedNote(t *testing.T) {
	forEachBanTable(t, func(s banSite) {
		edits := []func(note string){
			func(note string) { s.put("REJECT", dict.Day, new(note+" - ticket 4711")) },
			func(string) { s.put("REJECT", dict.Day, new("ticket 4711")) },
		}
		if s.node.TypeOf("banned", "") == dict.TypeHash {
			edits = append(edits, func(string) {
				row := dict.Annotation{Key: []byte(client), Value: []byte("REJECT"), Expires: s.start.Add(dict.Day), Note: "ticket 4711"}
				options := tables.ImportOptions{Annotations: []dict.Annotation{row}}
				opstest.Execute(s.t, s.node, &tables.ImportTable{Table: "banned", Options: options, Entries: opstest.Pairs("other", "OK")})
			})
		}
		for _, edit := range edits {
			s.ban(client, "day@a", "REJECT", dict.Day)
			s.ban(client, "hour@b", "DEFER", time.Hour)
			edit(s.want("REJECT", dict.Day))
			s.unban([]byte(client), jail("day@a"), 1)
			if note := s.want("DEFER", time.Hour); !strings.Contains(note, "ticket 4711") {
				s.t.Errorf("the person's text is lost: %s", note)
			}
			s.unban([]byte(client), jail("hour@b"), 1)
			s.want("", 0)
		}
	})
}

// TestBan_EarlierAction ensures that a ban that an action has stored with "postraft put" belongs to its jail.
func TestBan_EarlierAction(t *testing.T) {
	forEachBanTable(t, func(s banSite) {
		s.put("REJECT", dict.Day, new("fail2ban: jail sasl on a.example.com"))
		s.ban(client, "sasl@b", "REJECT", time.Hour)
		s.want("REJECT", dict.Day)
		s.unban([]byte(client), jail("sasl@a"), 1)
		s.want("REJECT", time.Hour)
	})
}

// TestBan_MoreHoldersThanFit ensures that a ban does not end early if its note cannot list all holders.
func TestBan_MoreHoldersThanFit(t *testing.T) {
	forEachBanTable(t, func(s banSite) {
		const holders = 30
		s.put("REJECT abuse", time.Minute, new(strings.Repeat("n", dict.MaxNoteLen)))
		for i := 1; i <= holders; i++ {
			s.ban(client, fmt.Sprint("sasl@mx", i), "REJECT", time.Duration(i)*time.Hour)
		}
		listed := strings.Count(s.want("REJECT", holders*time.Hour), "jail ")
		if listed < 10 || listed == holders {
			s.t.Fatalf("%d holders are listed", listed)
		}
		for i := holders; i > holders-listed; i-- {
			s.unban([]byte(client), jail(fmt.Sprint("sasl@mx", i)), 1)
			s.want("REJECT", time.Duration(i-1)*time.Hour)
		}
	})
}

// TestBan_Concurrent ensures that no holder is lost when several ban one client at once.
func TestBan_Concurrent(t *testing.T) {
	forEachBanTable(t, func(s banSite) {
		const holders = 6
		var bans sync.WaitGroup
		for i := 1; i <= holders; i++ {
			bans.Go(func() {
				op := s.banOp(client, fmt.Sprint("sasl@mx", i), "REJECT", time.Duration(i)*time.Hour)
				if _, err := attempt(s.t.Context(), s.node, op); err != nil {
					s.t.Error(err)
				}
			})
		}
		bans.Wait()
		if note := s.want("REJECT", holders*time.Hour); strings.Count(note, "jail ") != holders {
			s.t.Errorf("the note is %s", note)
		}
	})
}

// TestUnban_Networks ensures that a ban is found by its network in any spelling, whatever a lookup of it would match.
func TestUnban_Networks(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newBanSite(t, dict.TypeCIDR)
		text := pattern.Entries([]byte(client + " DUNNO\n"))
		opstest.Execute(t, s.node, &tables.ImportTable{Table: "banned", Options: tables.ImportOptions{Type: dict.TypeCIDR}, Entries: text})
		s.ban(client+"/32", "sasl@a", "REJECT", time.Hour)
		s.ban(client, "other@a", "REJECT", 2*time.Hour)
		s.ban("2001:DB8:0::/32", "sasl@a", "REJECT", time.Hour)
		s.ban("198.51.100.0/24", "sasl@b", "REJECT", time.Hour)
		opstest.Execute(t, s.node, &tables.WriteEntry{Table: "banned", Key: []byte("192.0.2.0/24"), Value: []byte("OK")})

		s.unban([]byte(client), jail("other@a"), 1)
		if value, _, _ := s.node.FSM().State().Lookup("banned", []byte(client)); string(value) != "OK" {
			t.Errorf("the remaining ban has overtaken a newer rule: %s", value)
		}
		s.unban([]byte("2001:db8::/32"), jail("sasl@a"), 1)
		s.unban(nil, tables.Jail{Host: "a"}, 1)
		if item := s.node.Item("banned", []byte(client)); item.IsTemporary() || string(item.Permanent.Value) != "DUNNO" {
			t.Errorf("the client has %+v", item)
		}
		s.unban(nil, tables.Jail{Host: "B.example.com"}, 1)
	})
}

// TestBan_Invalid ensures that a request that could not be lifted or stored is refused.
func TestBan_Invalid(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newBanSite(t, dict.TypeCIDR)
		for name, op := range map[string]tables.Operation{
			"no jail":          s.banOp(client, "@a", "REJECT", time.Hour),
			"no value":         s.banOp(client, "sasl@a", "", time.Hour),
			"two lines":        s.banOp(client, "sasl@a", "REJECT\n0.0.0.0/0 OK", time.Hour),
			"no network":       s.banOp("mx.example.com", "sasl@a", "REJECT", time.Hour),
			"long name":        s.banOp(client, strings.Repeat("j", dict.MaxNoteLen)+"@a", "REJECT", time.Hour),
			"unban no host":    &tables.Unban{Table: "banned"},
			"unban no network": &tables.Unban{Table: "banned", Key: []byte("mx.example.com"), Jail: jail("sasl@a")},
		} {
			if _, err := attempt(t.Context(), s.node, op); !errors.Is(err, dict.ErrBadSource) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
