package ops

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
)

// This file has both ends of the request by which another cluster follows a table. Unlike a watch, its reply begins with the
// table, and shows where each step ends. A step is a line of JSON and two entry streams: Step.Put and Step.Removed.
// Empty lines before a step are signs of life.

// stepInterval is the time between two steps with changes, at least. It bounds what a busy table costs its followers.
const stepInterval = 200 * time.Millisecond

// steps sends the steps of a table, and an empty one after a second without a change. The reply ends when this node may lack
// changes, or the token no longer allows it. The client's next request finds out why.
func (s *Server) steps(c *call) (any, error) {
	from, _ := strconv.ParseUint(c.query("from"), 10, 64) // only saves work
	if _, exists := c.node.FSM().State().Table(c.table); !exists {
		return nil, Errorf(NotFound, "there is no table %s", c.table)
	}
	if err := s.mayStep(c); err != nil {
		return nil, err
	}
	c.w.Header().Set("Content-Type", "application/octet-stream")
	var stepper *tables.Stepper
	withSignsOfLife(c.w, func() { stepper = c.node.NewStepper(c.table, c.query("have"), from) })
	var sent time.Time
	for {
		var step tables.Step
		var err error
		withSignsOfLife(c.w, func() { step, err = stepper.Next() })
		if err == nil && (!step.IsEmpty() || time.Since(sent) >= time.Second) {
			if err = s.mayStep(c); err == nil {
				err, sent = writeStep(c.w, step), time.Now()
			}
		}
		if err != nil || c.Context().Err() != nil || s.running.Err() != nil {
			return written{}, nil
		}
		select {
		case <-time.After(stepInterval):
		case <-c.Context().Done():
		}
	}
}

// withSignsOfLife calls work, and sends an empty line each second meanwhile. A busy host may need longer to compare or filter a
// large table than the client waits.
func withSignsOfLife(w http.ResponseWriter, work func()) {
	doneCh := make(chan struct{})
	var sending sync.WaitGroup
	defer sending.Wait()
	defer close(doneCh)
	sending.Go(func() {
		for {
			select {
			case <-doneCh:
				return
			case <-time.After(time.Second):
				io.WriteString(w, "\n") // after an error, the next step fails too
				http.NewResponseController(w).Flush()
			}
		}
	})
	work()
}

// mayStep returns an error unless this node is up to date, and the caller may still read the table.
func (s *Server) mayStep(c *call) (err error) {
	if why := s.staleReason(); why != "" {
		return Errorf(Retry, "%s", why)
	}
	if c.token != nil {
		_, err = s.findToken(c.Request)
	}
	return cmp.Or(err, c.token.check(readTable, c.table), s.Node.CheckServing(c.table))
}

func writeStep(w http.ResponseWriter, step tables.Step) error {
	return cmp.Or(json.NewEncoder(w).Encode(step), fsm.WriteChanges(w, fsm.Additions(step.Put.After(nil))),
		fsm.WriteChanges(w, fsm.Additions(step.Removed.After(nil))), http.NewResponseController(w).Flush())
}

// Steps calls take with each step that keeps a copy of a table equal to it, until take returns false. See
// tables.Node.NewStepper for signature and from. The first step has every change that any node had applied before the call.
func (c *Client) Steps(ctx context.Context, table, signature string, from uint64, take func(tables.Step) bool) error {
	q := request{path: apiPath("tables", table, "steps"), endless: true, once: true,
		query: url.Values{"consistent": {""}, "have": {signature}, "from": {strconv.FormatUint(from, 10)}}}
	q.stream = func(r io.Reader) error {
		in := bufio.NewReaderSize(r, 64<<10) // with a smaller buffer, fsm.ReadChanges would add its own and read ahead
		for {
			if step, err := readStep(in); err != nil || !take(step) {
				return err
			}
		}
	}
	return c.do(ctx, q)
}

func readStep(in *bufio.Reader) (step tables.Step, err error) {
	line, err := in.ReadSlice('\n')
	for err == nil && len(line) == 1 {
		line, err = in.ReadSlice('\n')
	}
	if err == io.EOF {
		return step, Errorf(Retry, "the agent closed the connection")
	}
	if err = cmp.Or(err, json.Unmarshal(line, &step)); err == nil {
		step.Put, err = readPacked(in)
	}
	if err == nil {
		step.Removed, err = readPacked(in)
	}
	return step, err
}

// readPacked reads one entry stream.
func readPacked(in io.Reader) (*packed.Table, error) {
	var readErr error
	t, err := packed.Build(func(yield func(key, value []byte) bool) {
		readErr = fsm.ReadChanges(in, func(c fsm.Change) error {
			if !yield(c.Key, c.New) {
				return dict.ErrBadSource // Build says why
			}
			return dict.CheckEntry(c.Key, c.New)
		})
	})
	return t, cmp.Or(err, readErr)
}
