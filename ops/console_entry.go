package ops

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// An entryForm is the form for one entry. Text and Seen belong together: the form has autocomplete=off, or else a browser's Back
// would put an old Text beside a new Seen.
type entryForm struct {
	tableFacts
	Key      string
	New      bool   // the key can be typed
	Text     string // the value in the field
	Seen     string // ETag of the value from which Text was made; empty if there was no entry
	Doubtful bool   // Text does not fit the table's purpose
}

// Lines returns the height of the field.
func (f entryForm) Lines() int { return min(max(strings.Count(f.Text, "\n")+2, 4), 16) }

// textOf returns a value as a field shows it.
func (p *purpose) textOf(value string) string {
	if p.List {
		return strings.Join(recipientsOf(value), "\n")
	}
	return value
}

func (f entryForm) page() page {
	if f.New {
		return page{"edit", "New " + f.Purpose.Noun, f}
	}
	return page{"edit", f.Key, f}
}

func (s *Server) showNewEntry(c *call) (any, error) {
	f := entryForm{tableFacts: s.tableFacts(c), Key: string(c.key), New: true}
	if f.Rules {
		return redirect("/tables/" + c.table + "/import"), nil
	}
	return f.page(), nil
}

// showEntry shows an entry with its history, and what happens with mail for its key.
func (s *Server) showEntry(c *call) (any, error) {
	e, err := c.node.Explain(c.table, c.key, true)
	if err == nil && !e.Found {
		e, err = c.node.Explain(c.table, c.key, false)
	}
	if err != nil {
		return nil, err
	}
	history, err := c.node.Changes(tables.Filter{Table: c.table, Key: []byte(e.Asked)}, c.token.sees)
	if err != nil {
		return nil, err
	}
	shown := struct {
		entryForm
		Entry  tables.Explanation
		Binary bool // a browser would change the value
		Route  *route.Result
		Steps  []*changeStep
		Older  string // link
	}{entryForm: entryForm{tableFacts: s.tableFacts(c), Key: e.Asked}, Entry: e,
		Binary: !utf8.ValidString(e.Value) || strings.ContainsAny(e.Value, "\r\n")}
	if e.Found {
		shown.Text, shown.Seen = shown.Purpose.textOf(e.Value), etag([]byte(e.Value))
	}
	shown.Steps, shown.Older = s.pageOfSteps(c, history)
	if strings.Index(e.Asked, "@") > 0 && !shown.Purpose.Blocks {
		shown.Route = s.quickRoute(*c, e.Asked)
	}
	return page{"entry", cmp.Or(e.Asked, "The empty key"), shown}, nil
}

// quickRoute returns the way of a mail, or nil if it cannot be told soon. Another table of Postfix may hang.
func (s *Server) quickRoute(c call, address string) *route.Result {
	ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
	defer cancel()
	c.Request = c.WithContext(ctx)
	if r, err := s.traceMail(&c, route.Mail{To: address}); err == nil {
		return &r
	}
	return nil
}

// saveEntry takes an entryForm. The key of an entry that exists is in the query, where a browser changes no byte.
func (s *Server) saveEntry(c *call) (any, error) {
	f := entryForm{tableFacts: s.tableFacts(c), Text: c.Form.Get("value"), Seen: c.field("seen"), New: c.key == nil}
	if f.New {
		c.key = []byte(c.field("key"))
	}
	f.Key, c.key = string(c.key), c.foldedKey()
	if c.field("do") == "delete" {
		return s.storeEntry(c, f, nil, f.page())
	}
	change := fsm.Change{Key: c.key, New: []byte(c.field("value"))}
	if f.Purpose.List {
		change.New = []byte(strings.Join(recipientsOf(f.Text), ", "))
	}
	if err := cmp.Or(c.token.checkKey(c.table, c.key), dict.CheckUseful(c.key, change.New)); err != nil {
		return f.page(), err
	}
	change.Old = c.valueNow(c.table, c.key)
	if err := f.usage.checkEntry(f.Purpose, change); err != nil && c.field("sure") == "" {
		f.Doubtful = true
		return f.page(), err
	}
	return s.storeEntry(c, f, change.New, f.page())
}

// valueNow returns the value of a key, or nil if there is no entry. It checks no right.
func (c *call) valueNow(table string, key []byte) []byte {
	if t, ok := c.node.FSM().State().Table(table); ok {
		if value, found := t.Get(key); found {
			return append([]byte{}, value...)
		}
	}
	return nil
}

// storeEntry changes the entry, or deletes it if value is nil. If the entry is not as the form has shown it, the result is the
// page with both versions. After another error the result is again.
func (s *Server) storeEntry(c *call, f entryForm, value []byte, again page) (any, error) {
	if f.Seen != "" {
		c.Header.Set("If-Match", f.Seen)
	} else {
		c.Header.Set("If-None-Match", "*")
	}
	err := s.withMajority(c, func() error { return s.changeEntry(c, value) })
	if err != nil && !hasKind(err, Changed) {
		return again, err
	}
	now := c.valueNow(c.table, c.key)
	if err == nil || etag(now) == etag(value) { // the form may have been sent twice
		return c.entryPage(), nil
	}
	why := "somebody has changed this entry since you opened it"
	if f.Seen == "" {
		why = "there is such an entry already"
	}
	f.Key, f.New, f.Seen = string(c.key), false, etag(now)
	return page{"conflict", f.Key, struct {
		entryForm
		Theirs string
		Last   tables.Event
		Delete bool
	}{f, f.Purpose.textOf(string(now)), c.lastChange(), value == nil}}, Errorf(Changed, "nothing was saved: %s", why)
}

func (s *Server) undoEntry(c *call) (any, error) {
	err := s.withMajority(c, func() error {
		_, err := s.undo(c)
		return err
	})
	return c.entryPage() + "&undone", err
}

func (c *call) lastChange() tables.Event {
	return c.node.LastChange(tables.Explanation{Table: c.table, Asked: string(c.foldedKey())})
}

// entryPage leads to the entry, with the message about its last change.
func (c *call) entryPage() redirect {
	return redirect(fmt.Sprintf("/tables/%s/entry?key=%s&done=%d", c.table, url.QueryEscape(string(c.key)), c.lastChange().Index))
}
