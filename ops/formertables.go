package ops

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// formerChanged returns the reply to a change.
func formerChanged(c *call) map[string]any {
	return map[string]any{"index": c.node.FSM().State().Index}
}

type formerSettingsRequest struct {
	Create string `json:"create"` // the type of the table to create; empty for a table that exists
	dict.SettingsChange
}

func formerCreate(c *call) (any, error) {
	return formerSettings(c, formerSettingsRequest{Create: cmp.Or(c.query("type"), dict.TypeHash)})
}

func formerSettings(c *call, request formerSettingsRequest) (any, error) {
	var command fsm.Body = &fsm.Set{Table: c.table, Change: request.SettingsChange}
	if request.Create != "" {
		if err := dict.CheckTableType(request.Create); err != nil {
			return nil, err
		}
		command = &fsm.Create{Table: c.table, Type: fsm.TableType(request.Create), MustNotExist: true,
			Settings: dict.Settings{}.With(request.SettingsChange)}
	}
	err := c.node.ChangeTable(c.Context(), command)
	return formerChanged(c), err
}

func formerDrop(c *call) (any, error) {
	err := c.node.ChangeTable(c.Context(), &fsm.Drop{Table: c.table})
	return formerChanged(c), err
}

// A formerEntry is a request about one entry.
type formerEntry struct {
	Key        []byte `json:"key"`
	Value      []byte `json:"value"`
	Consistent bool   `json:"consistent"`
}

// setKey makes c a request about exactly the key of e.
func (e formerEntry) setKey(c *call) {
	c.key = append([]byte{}, e.Key...)
	setQuery(c.Request, "exact", "true")
}

func formerGet(c *call, e formerEntry) (any, error) {
	e.setKey(c)
	if e.Consistent {
		if err := c.node.Barrier(c.Context()); err != nil {
			return nil, err
		}
	}
	value, found, err := c.node.Table(c.table, fsm.WayUnknown).Lookup(c.key)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", c.table, err)
	}
	return Value{found, value}, nil
}

func (s *Server) formerLookup(c *call, request struct{ Keys [][]byte }) (any, error) {
	c.body, _ = json.Marshal(request.Keys) // it cannot fail
	return s.lookup(c)
}

func formerExplain(c *call, request formerEntry) (any, error) {
	e, err := c.node.Explain(c.table, request.Key, c.flag("exact"))
	return struct {
		tables.Explanation
		Key   []byte `json:"key"`
		Asked []byte `json:"asked"`
		Value []byte `json:"value"` // null if there is none
	}{e, request.Key, []byte(e.Asked), append([]byte(nil), e.Value...)}, err
}

func (s *Server) formerPut(c *call, e formerEntry) (any, error) {
	e.setKey(c)
	err := s.changeEntry(c, append([]byte{}, e.Value...))
	return formerChanged(c), err
}

func (s *Server) formerDelete(c *call, e formerEntry) (any, error) {
	e.setKey(c)
	err := s.changeEntry(c, nil)
	if err != nil && Classify(err).Kind != NotFound {
		return nil, err
	}
	reply := formerChanged(c)
	reply["found"] = err == nil
	return reply, nil
}

// A formerEvent is the JSON of a tables.Event in the former API.
type formerEvent struct {
	Index  uint64    `json:"index"`
	Time   time.Time `json:"time,omitzero"`
	Node   string    `json:"node,omitempty"`
	Way    string    `json:"way,omitempty"`
	Whole  bool      `json:"whole,omitempty"`
	Key    []byte    `json:"key"`
	Old    []byte    `json:"old,omitempty"`
	New    []byte    `json:"new,omitempty"`
	HadOld bool      `json:"had_old,omitempty"`
	HasNew bool      `json:"has_new,omitempty"`
}

func newFormerEvent(e tables.Event) formerEvent {
	return formerEvent{e.Index, e.Time, e.Node, e.Way.String(), e.Whole, e.Key, e.Old, e.New, e.Old != nil, e.New != nil}
}

func formerHistory(c *call) (any, error) {
	key, err := base64.URLEncoding.DecodeString(c.query("key"))
	if err != nil {
		return nil, Errorf(Usage, "key: %v", err)
	}
	history, err := c.node.History(c.table, key)
	events := []formerEvent{}
	for _, e := range history.Events {
		events = append(events, newFormerEvent(e))
	}
	return map[string]any{"events": events, "begin": history.Begin}, err
}

// formerWatch is Server.watch, but a line is the event or the error itself.
func (s *Server) formerWatch(c *call) (any, error) {
	var from *uint64
	if index, err := strconv.ParseUint(c.query("from"), 10, 64); err == nil {
		from = &index
	} else if c.query("from") != "" {
		return nil, Errorf(Usage, "from: want a number")
	}
	ctx, cancel := context.WithCancelCause(c.Context())
	defer cancel(nil)
	defer context.AfterFunc(s.running, func() { cancel(Errorf(Retry, "the agent is stopping")) })()
	sent := false
	send := func(line any) error {
		sent = true
		return cmp.Or(json.NewEncoder(c.w).Encode(line), http.NewResponseController(c.w).Flush())
	}
	err := c.node.Watch(ctx, c.table, from, func(e tables.Event) error { return send(newFormerEvent(e)) },
		func(at uint64) error { return send(map[string]uint64{"at": at}) })
	if !sent {
		return nil, err
	}
	send(newFormerError(err)) // the client may have disconnected
	return written{}, nil
}

func (s *Server) formerRestoreVersion(c *call) (any, error) {
	if _, err := strconv.ParseUint(c.query("version"), 10, 64); err != nil {
		return nil, Errorf(Usage, "version: want a number")
	}
	setQuery(c.Request, "index", c.query("version"))
	return s.restoreVersion(c)
}

// formerSaveSnapshot sends a snapshot in format 0, because the old command verifies what it saves.
func formerSaveSnapshot(c *call) (any, error) {
	if err := c.node.Barrier(c.Context()); err != nil {
		return nil, fmt.Errorf("save snapshot: %w", err)
	}
	state, err := c.node.State()
	if err != nil {
		return nil, err
	}
	fsm.WriteFormat0(c.w, state, c.node.SnapshotHeader()) // an error means that the client has disconnected
	return written{}, nil
}

func (s *Server) formerRestoreSnapshot(c *call) (any, error) {
	names := c.URL.Query()["table"]
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return nil, Errorf(Usage, "the table %s is named twice", name).Advise("name it once")
		}
	}
	restored, err := s.restoreSnapshot(c)
	reply := formerChanged(c)
	reply["tables"] = restored
	return reply, err
}
