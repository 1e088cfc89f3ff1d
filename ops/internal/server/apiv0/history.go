package apiv0

import (
	"strconv"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// An event is the JSON form of a change of one entry.
type event struct {
	Index uint64    `json:"index"`
	Time  time.Time `json:"time,omitzero"`
	Node  string    `json:"node,omitempty"`
	Way   string    `json:"way,omitempty"`
	Whole bool      `json:"whole,omitempty"` // the change is part of a change of the whole table
	Key   []byte    `json:"key"`
	Old   []byte    `json:"old,omitempty"`
	New   []byte    `json:"new,omitempty"`

	// These tell an empty value from a missing entry.
	HadOld bool `json:"had_old,omitempty"`
	HasNew bool `json:"has_new,omitempty"`
}

func newEvent(e tables.Event) event {
	return event{
		Index:  e.Index,
		Time:   e.Time,
		Node:   e.Node,
		Way:    e.Way.String(),
		Whole:  e.Whole,
		Key:    e.Key,
		Old:    e.Old,
		New:    e.New,
		HadOld: e.Old != nil,
		HasNew: e.New != nil,
	}
}

type historyReply struct {
	Events []event `json:"events"` // oldest first
	Begin  uint64  `json:"begin"`  // changes up to this index may be missing
}

// getHistory returns the changes of one key.
func getHistory(r *gate.Request) (historyReply, error) {
	key, err := base64Param(r, "key")
	if err != nil {
		return historyReply{}, err
	}
	history, err := r.Session.History(r.Table, key)
	if err != nil {
		return historyReply{}, err
	}

	reply := historyReply{Events: []event{}, Begin: history.Begin}
	for _, e := range history.Events {
		reply.Events = append(reply.Events, newEvent(e))
	}
	return reply, nil
}

// A progressLine in a watch says that all changes up to a raft index have been sent.
type progressLine struct {
	At uint64 `json:"at"`
}

// watchTable streams the changes of a table as lines of JSON. Each line is an event or a progressLine. The last
// one is an errorReply that says why the watch has ended.
func watchTable(r *gate.Request) error {
	started := false
	request := service.WatchRequest{
		Table: r.Table,
		OnEvent: func(e tables.Event) error {
			return gate.WriteLine(r, newEvent(e))
		},
		// This is called before the first event.
		OnProgress: func(index uint64) error {
			started = true
			return gate.WriteLine(r, progressLine{At: index})
		},
	}
	if text := r.Query("from"); text != "" {
		from, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return api.Errorf(api.Usage, "from: want a number")
		}
		request.From = &from
	}

	ctx, release := r.StreamContext()
	defer release()
	err := r.Session.Watch(ctx, request)
	if !started {
		return err
	}
	gate.WriteLine(r, newErrorReply(err))
	return nil
}
