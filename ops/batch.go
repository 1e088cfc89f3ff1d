package ops

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// maxBatch is how many changes a batch has at most. maxBody limits its size.
const maxBatch = 10_000

// A BatchChange is one change of a batch. It has either a value or Delete, and at most one condition.
type BatchChange struct {
	Table string `json:"table"`
	fsm.Entry
	Delete bool `json:"delete,omitempty"`

	IfExists *bool   `json:"if_exists,omitempty"`
	IfValue  *string `json:"if_value,omitempty"`
	IfMatch  *string `json:"if_match,omitempty"` // an ETag
}

type batchRequest struct {
	Changes []BatchChange `json:"changes"`
}

type batchReply struct {
	Index uint64 `json:"index"`
}

var entryETag = regexp.MustCompile(`^"?[0-9a-f]{64}"?$`)

// edit checks a change. The key of the result is not folded yet.
func (b BatchChange) edit() (tables.Edit, error) {
	var conditions []fsm.Condition
	if b.IfExists != nil {
		conditions = append(conditions, map[bool]fsm.Condition{true: fsm.IfPresent, false: fsm.IfAbsent}[*b.IfExists])
	}
	if b.IfValue != nil {
		conditions = append(conditions, fsm.IfValue([]byte(*b.IfValue)))
	}
	if b.IfMatch != nil {
		conditions = append(conditions, fsm.Condition(strings.Trim(*b.IfMatch, `"`)))
	}
	e := tables.Edit{Table: b.Table, Key: fsm.ToBytes(b.Key, b.KeyBase64), If: cmp.Or(conditions...)}
	_, badKey := base64.StdEncoding.DecodeString(b.KeyBase64)
	_, badValue := base64.StdEncoding.DecodeString(b.ValueBase64)
	switch {
	case len(conditions) > 1:
		return e, errors.New("want only one of if_exists, if_value and if_match")
	case b.IfMatch != nil && !entryETag.MatchString(*b.IfMatch):
		return e, errors.New("if_match: want the ETag of the entry")
	case len(e.Key) == 0 || b.Delete == (b.Value+b.ValueBase64 != ""):
		return e, errors.New(`want a key, and either a value that is not empty or "delete": true`)
	case !b.Delete:
		e.Value = fsm.ToBytes(b.Value, b.ValueBase64)
	}
	return e, cmp.Or(badKey, badValue, dict.CheckTableName(e.Table), dict.CheckEntry(e.Key, e.Value))
}

// batch changes entries of several tables: all or none.
func (s *Server) batch(c *call) (any, error) {
	var q batchRequest
	if err := cmp.Or(c.refuseDryRun(), c.decode(&q)); err != nil {
		return nil, err
	}
	if len(q.Changes) == 0 || len(q.Changes) > maxBatch {
		return nil, Errorf(Usage, "changes: want 1 to %d, got %d", maxBatch, len(q.Changes))
	}
	var edits []tables.Edit
	var names []string
	exact := c.flag("exact")
	for i, change := range q.Changes {
		e, err := change.edit()
		if err != nil {
			return nil, Errorf(Usage, "changes[%d]: %v", i, err)
		}
		if !exact {
			e.Key = c.node.Fold(e.Table, e.Key)
		}
		if !slices.Contains(names, e.Table) {
			if err := s.checkEditable(c, e.Table); err != nil {
				return nil, err
			}
			names = append(names, e.Table)
		}
		if !c.token.seesKey(e.Table, e.Key) {
			return nil, Errorf(Denied, "the token %s is not for the key of changes[%d]", c.token.Name, i)
		}
		edits = append(edits, e)
	}
	c.warn(s.watchedWarnings(names...))
	index, err := c.node.Edit(c.Context(), edits)
	if errors.Is(err, tables.ErrChanged) {
		err = Errorf(Changed, "a condition does not hold: %v", err).Advise("nothing was changed")
	}
	return batchReply{index}, err
}

// checkEditable returns an error unless the caller may change entries of a table.
func (s *Server) checkEditable(c *call, table string) error {
	if table == dict.TokenTable {
		return Errorf(Denied, "tokens are not changed this way").Advise("see: postraft token --help")
	}
	return cmp.Or(c.token.check(writeTable, table), s.Sources.CheckWrite(table, c.flag("force")))
}

func (s *Server) undoStep(c *call) (any, error) {
	index, err := strconv.ParseUint(c.query("index"), 10, 64)
	if err != nil {
		return nil, Errorf(Usage, "index: want a number")
	}
	if err := c.refuseDryRun(); err != nil {
		return nil, err
	}
	return s.undoIndex(c, index)
}

// refuseDryRun is for endpoints without a preview. To ignore the parameter would make a change that the caller did not want.
func (c *call) refuseDryRun() error {
	if c.flag("dry_run") {
		return Errorf(Usage, "%s has no dry_run", c.URL.Path).Advise("nothing was changed")
	}
	return nil
}

// undoIndex undoes all that one log entry has changed, if the caller may change all of it.
func (s *Server) undoIndex(c *call, index uint64) (tables.Undone, error) {
	denyUnless := func(sees bool) error {
		if sees {
			return nil
		}
		return Errorf(Denied, "change %d has entries that the token %s is not for", index, c.token.Name)
	}
	undone, err := c.node.UndoStep(c.Context(), index, tables.Guard{
		Table: func(table string) error { return cmp.Or(denyUnless(c.token.sees(table)), s.checkEditable(c, table)) },
		Key:   func(table string, key []byte) error { return denyUnless(c.token.seesKey(table, key)) },
	})
	if errors.Is(err, tables.ErrChanged) {
		err = Classify(err).Advise("nothing was undone")
	}
	c.warn(s.watchedWarnings(undone.Tables...))
	return undone, err
}

// Batch makes all changes or none, and returns the index of that step.
func (c *Client) Batch(ctx context.Context, list []BatchChange) (index uint64, err error) {
	var reply batchReply
	err = c.do(ctx, request{method: "POST", path: apiPath("batch"), body: batchRequest{list}, into: &reply, effect: changes})
	return reply.Index, err
}

// UndoStep is tables.Node.UndoStep. If a table follows a source, it needs force.
func (c *Client) UndoStep(ctx context.Context, index uint64, force bool) (undone tables.Undone, err error) {
	return undone, c.do(ctx, request{method: "POST", path: apiPath("undo"), into: &undone, effect: changes,
		query: url.Values{"index": {fmt.Sprint(index)}, "force": {strconv.FormatBool(force)}}})
}
