package caches

// This file carries an operator's deletion, such as "postraft delete verify_cache ADDRESS", to the buffers of all relays.
//
// A buffer notices by itself when a key disappears from the raft table. But an address that verify(8) has rejected or deferred is only in
// a buffer, and that is the entry which an operator wants to delete after creating the mailbox. So a deletion has three steps:
//
//  1. This relay forgets the key. That precedes the commit, so that the forwarder cannot send the key after it.
//  2. The cluster commits the deletion.
//  3. The other relays are asked to forget the key (peers.go).
//
// If the commit fails, the daemon of this relay merely probes or tests the key again. A dry run only asks all relays for their rejections.

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
)

// maxForgottenKeys limits the size of a request to the other relays. The further keys of a change are forgotten only here.
const maxForgottenKeys = 500

// ForgetElsewhere implements proxy.CachePeers. It is step 3 for "postmap -d", whose other steps the proxymap server takes.
func (c *Caches) ForgetElsewhere(ctx context.Context, table string, key []byte) (wasRejected bool) {
	if !c.mayBeBuffered(ctx, table) {
		return false
	}
	reply, _ := c.peers.forget(ctx, forgetRequest{Table: table, Keys: [][]byte{key}})
	return reply.WasRejected
}

// mayBeBuffered reports whether any relay may have buffered entries for a table. A deletion in another table must not wait for the relays.
func (c *Caches) mayBeBuffered(ctx context.Context, name string) bool {
	if c.replica.isInUse(name) {
		return true
	}
	if use := c.useOf(ctx, name); use != tables.UnknownUse {
		return use == tables.CacheUse
	}
	table, exists := c.replica.node.FSM().State().Table(name)
	return exists && table.Settings.MayBePostfixCache()
}

// NewAdviser returns the hook that takes steps 1 and 3 for a change through the CLI, the API or the console. It is a service.NewAdviser,
// and must come after the advisers that can refuse a change.
func (c *Caches) NewAdviser(_ *service.Session, opts service.WriteOptions) service.Adviser {
	return &deletionAdviser{caches: c, options: opts, ownReplies: map[string]forgetReply{}}
}

type deletionAdviser struct {
	caches  *Caches
	options service.WriteOptions

	requests   []forgetRequest        // for the latest plan
	ownReplies map[string]forgetReply // by table, from any plan, because the first one removes the rejection
}

// Inspect removes the deleted keys from this relay's buffer. It skips an import, which clears the buffers of all relays anyway.
func (a *deletionAdviser) Inspect(ctx context.Context, plan *tables.Plan) error {
	if plan.Imported() > 0 {
		return nil
	}
	a.requests = nil
	for _, change := range plan.Tables {
		if changeset.HasAny(change.RequestedDeletions()) && a.caches.mayBeBuffered(ctx, change.Name) {
			a.addRequest(change)
		}
	}
	return nil
}

// addRequest prepares the request for the deletions in one table, and carries it out on this relay.
func (a *deletionAdviser) addRequest(change *tables.TableChange) {
	request := forgetRequest{Table: change.Name, DryRun: a.options.DryRun}
	for key := range change.RequestedDeletions() {
		if len(request.Keys) < maxForgottenKeys {
			request.Keys = append(request.Keys, bytes.Clone(key))
		} else if !request.DryRun {
			a.caches.buffer.Forget(change.Name, key)
		}
	}
	if reply := a.caches.forgetHere(request); reply.WasRejected {
		a.ownReplies[change.Name] = reply
	}
	a.requests = append(a.requests, request)
}

// Report asks the other relays. A rejection on any relay counts as a deleted entry, so that a script need not know where it was stored.
func (a *deletionAdviser) Report(ctx context.Context, result *service.Result) {
	changesRaftTable := result.Changed
	for _, request := range a.requests {
		reply, unanswered := a.caches.peers.forget(ctx, request)
		reply.add(a.ownReplies[request.Table])
		if reply.WasRejected {
			result.Found = true
			result.Changed = true
		}
		if request.DryRun {
			addToPreview(result.Review.Preview, request.Table, reply.Rejections)
		}
		// If the raft table had the key, the log brings its deletion to the remaining relays.
		if len(unanswered) > 0 && !changesRaftTable {
			result.Warnings = append(result.Warnings, unansweredWarning(request.Table, unanswered))
		}
	}
}

// addToPreview lists rejections as entries that would be deleted.
func addToPreview(preview *api.Preview, table string, rejections map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(rejections)) {
		service.AddToPreview(preview, table, fsm.Change{Key: []byte(key), Old: []byte(rejections[key])})
	}
}

func unansweredWarning(table string, relays []string) api.Warning {
	return api.Warning{
		Kind:  api.WarnUnreachable,
		Table: table,
		Nodes: relays,
		Text: fmt.Sprintf("%s did not answer, and may still have the key in the cache %s; see: postraft status --all",
			strings.Join(relays, ", "), table),
	}
}
