package sourcesync

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
)

// answerTimeout limits how long a node that does not answer delays a question to several, as for "source list".
const answerTimeout = 2 * time.Second

// A question is a request of cluster.TopicSources. The zero value asks for the progress.
type question struct {
	Start *syncRequest `json:"start,omitempty"` // begins a sync
	Await string       `json:"await,omitempty"` // the id of a sync that has begun

	Proposals bool `json:"proposals,omitempty"` // asks for the imports that wait for others

	Report *fallbackReport `json:"report,omitempty"`
	Login  *loginReport    `json:"login,omitempty"`
}

// An answer has one of its fields.
type answer struct {
	Progress  map[string]progress `json:"progress,omitempty"` // by table
	Sync      syncStatus          `json:"sync,omitzero"`
	Proposals []proposal          `json:"proposals,omitempty"`
	Syncs     uint64              `json:"syncs,omitempty"` // answers a report
}

// Answer is the cluster.Handler for cluster.TopicSources.
func (c *Coordinator) Answer(ctx context.Context, _ string, encoded []byte) ([]byte, error) {
	var asked question
	if err := json.Unmarshal(encoded, &asked); err != nil {
		return nil, fmt.Errorf("decode a question about sources: %w", err)
	}
	return json.Marshal(c.answer(ctx, asked))
}

func (c *Coordinator) answer(ctx context.Context, asked question) answer {
	switch {
	case asked.Start != nil:
		return answer{Sync: c.forwarded.await(ctx, c.startForwarded(*asked.Start))}
	case asked.Report != nil:
		return c.takeReport(*asked.Report)
	case asked.Login != nil:
		c.takeLoginReport(*asked.Login)
		return answer{}
	case asked.Proposals:
		return answer{Proposals: c.syncer.proposals.all()}
	case asked.Await != "":
		return answer{Sync: c.forwarded.await(ctx, asked.Await)}
	}
	byTable := map[string]progress{}
	for table, src := range c.syncer.trackedSources() {
		byTable[table] = src.currentProgress()
	}
	return answer{Progress: byTable}
}

// ask returns the answer of a server, which may be this node.
func (c *Coordinator) ask(ctx context.Context, id string, asked question) (*answer, error) {
	if id == c.node.ID() {
		return new(c.answer(ctx, asked)), nil
	}
	encoded, err := json.Marshal(asked)
	if err != nil {
		return nil, err
	}
	encoded, err = c.node.Ask(ctx, id, cluster.TopicSources, encoded)
	if err != nil {
		return nil, err
	}
	var answered answer
	if err := json.Unmarshal(encoded, &answered); err != nil {
		return nil, fmt.Errorf("decode an answer about sources: %w", err)
	}
	return &answered, nil
}

// askEach asks some servers at once, and returns their answers by id. Any error makes an answer nil.
func (c *Coordinator) askEach(ctx context.Context, ids []string, asked question) map[string]*answer {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	answers := make([]*answer, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() { answers[i], _ = c.ask(ctx, id, asked) })
	}
	asking.Wait()

	byID := map[string]*answer{}
	for i, id := range ids {
		byID[id] = answers[i]
	}
	return byID
}
