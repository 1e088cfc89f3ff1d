package server

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

const (
	effectKey = "info@example.com"
	effectDay = "2099-01-01"
)

// An alias is the state of effectKey. Empty fields are absent.
type alias struct {
	value, note, forward string
	isInTeam             bool // another alias points to it
}

// csv returns a table with the alias.
func (a alias) csv() string {
	text := "key,value,note,expires\nother@example.com,eve@example.org,,\n"
	if a.isInTeam {
		text += "team@example.com," + effectKey + ",,\n"
	}
	if a.value != "" {
		text += effectKey + "," + a.value + "," + a.note + ",\n"
	}
	if a.forward != "" {
		text += effectKey + "," + a.forward + ",," + effectDay + "\n"
	}
	return text
}

// An effect is a change of the alias, with the fields that ask for it in JSON and in the console.
type effect struct {
	before, after alias
	json          string // empty for a deletion
	form          []string
	breaksMail    bool
}

// deploy forces a table into a state, and returns the path that undoes this.
func (r *remote) deploy(table string, state alias) (undo string) {
	header := r.wants(200, "", "POST", "/v1/apply?force", multipartFile(table+".csv", state.csv()), "Content-Type", multipartType)
	return "/v1/undo?index=" + header.Get(api.IndexHeader)
}

// cause asks for an effect in one way, and returns the reply.
func (r *remote) cause(way, table string, e effect) (status int, reply string, header http.Header) {
	r.deploy(table, e.after)
	undo := r.deploy(table, e.before)
	switch way {
	case "put":
		if e.json == "" {
			return r.do("DELETE", entryPath(table, effectKey), "")
		}
		return r.do("PUT", entryPath(table, effectKey), "{"+e.json+"}")
	case "batch":
		return r.do("POST", "/v1/batch", batchOf(fmt.Sprintf(`"table":%q,"key":%q,%s`, table, effectKey, cmp.Or(e.json, `"delete":true`))))
	case "import":
		return r.do("PUT", "/v1/tables/"+table, e.after.csv(), "Content-Type", "text/csv")
	case "apply":
		return r.do("POST", "/v1/apply", multipartFile(table+".csv", e.after.csv()), "Content-Type", multipartType)
	case "undo":
		return r.do("POST", undo, "")
	default:
		r.deploy("twin", e.before)
		return r.saveEntry(table, e.form)
	}
}

// saveEntry submits the form of the alias in the console.
func (r *remote) saveEntry(table string, fields []string) (status int, reply string, header http.Header) {
	path := "/tables/" + table + "/entry?exact&key=" + effectKey
	if slices.Contains(fields, "until") {
		path = "/tables/" + table + "/forward"
	}
	// A synchronized table offers no form for an entry, so the hidden fields come from an equal table.
	_, page, _ := r.do("GET", strings.Replace(path, table, "twin", 1), "")
	values := url.Values{}
	for field := range slices.Chunk(hidden(page, fields...), 2) {
		values.Add(field[0], field[1])
	}
	return r.do("POST", path, values.Encode(), form("")...)
}

// TestEffects_EqualVerdicts ensures that the verdict on a change depends on its effect and its table, and not on how it is requested.
func TestEffects_EqualVerdicts(t *testing.T) {
	t.Parallel()
	const ann, bob = "ann@example.org", "bob@example.org"
	usual := alias{value: ann}
	effects := map[string]effect{
		"add":    {after: usual, json: `"value":"` + ann + `"`, form: []string{"value", ann}},
		"change": {before: usual, after: alias{value: bob}, json: `"value":"` + bob + `"`, form: []string{"value", bob}},
		"delete": {before: usual, form: []string{"do", "delete"}},
		"delete a target": {
			before:     alias{value: ann, isInTeam: true},
			after:      alias{isInTeam: true},
			form:       []string{"do", "delete"},
			breaksMail: true,
		},
		"note": {
			before: usual,
			after:  alias{value: ann, note: "why"},
			json:   `"value":"` + ann + `","note":"why"`,
			form:   []string{"value", ann, "note", "why"},
		},
		"forward": {
			before: usual,
			after:  alias{value: ann, forward: bob},
			json:   `"value":"` + bob + `","expires":"` + effectDay + `"`,
			form:   []string{"address", effectKey, "to", bob, "until", effectDay},
		},
	}
	for _, table := range []string{"plain", "synchronized", "watched"} {
		simulateSubtest(t, table, func(t *testing.T) {
			node, r := serveEffects(t, table)
			for name, e := range effects {
				for _, way := range []string{"put", "batch", "import", "apply", "undo", "console"} {
					status, reply, header := r.cause(way, table, e)
					isPermanent := e.before.value != e.after.value
					wantStatus, want := 200, e.after
					switch {
					case table != "plain" && isPermanent:
						wantStatus, want = 409, e.before
					case e.breaksMail:
						wantStatus, want = 422, e.before
					case way == "console":
						wantStatus = 303
					case header.Get("Postraft-Warning") != "":
						t.Errorf("%s by %s: the warning is %q", name, way, header.Get("Postraft-Warning"))
					}
					item := node.Item(table, []byte(effectKey))
					got := alias{value: string(item.Permanent.Value), note: item.Permanent.Note, forward: string(item.Temporary.Value)}
					got.isInTeam = want.isInTeam
					if status != wantStatus || got != want {
						t.Errorf("%s by %s: status %d and %+v, want %d and %+v: %.200s", name, way, status, got, wantStatus, want, reply)
					}
					opstest.Execute(t, node, &tables.WriteEntry{Table: table, Key: []byte(effectKey)})
				}
			}
		})
	}
}

// TestConsole_ForwardInSynchronizedTable ensures that the console offers to make, undo and end what a sync leaves in place.
func TestConsole_ForwardInSynchronizedTable(t *testing.T) {
	simulate(t, testConsoleForwardInSynchronizedTable)
}

func testConsoleForwardInSynchronizedTable(t *testing.T) {
	const table, path = "synchronized", "/tables/synchronized"
	_, r := serveEffects(t, table)
	r.deploy(table, alias{value: "ann@example.org"})
	r.shows(true, path+"/forward", path)
	r.shows(false, "/undo?", "/changes?table="+table)
	page := r.send(303, "End it now", path+"/forward", "address", effectKey, "to", "bob@example.org", "until", effectDay)
	r.shows(true, "/undo?", "/changes?table="+table)
	r.send(303, "Saved.", path+"/entry?exact&key="+effectKey, hidden(page, "do", "end")...)
	r.hasValue(table, effectKey, "ann@example.org")
}

// serveEffects returns a relay whose aliases are in a table that refuses problems.
func serveEffects(t *testing.T, table string) (tables.Node, *remote) {
	node, configure, writeMainCF := newRelay(t)
	writeMainCF("virtual_alias_domains =\nrelay_domains = example.com\nrelay_recipient_maps =\nvirtual_alias_maps = proxy:raft:"+table+"\n", "")
	node.SetWatchedFiles([]cluster.WatchedFile{{Node: "mx2", Table: "watched", Path: "/etc/postfix/virtual"}})
	local, r := serveRemote(t, node, func(options *serverOptions) {
		configure(options)
		options.Sources = []sourcesync.Table{{Table: "synchronized", Every: time.Minute}}
	})
	r.token = token(t, local, api.Token{Name: "desk", Write: true})
	r.deploy(table, alias{})
	opstest.Alter(t, node, refusePolicy(table))
	testkit.Eventually(t, "the cluster knows the watched file", func() error {
		if len(node.WatchedFiles()) == 0 {
			return errors.New("it knows none")
		}
		return nil
	})
	return node, r
}
