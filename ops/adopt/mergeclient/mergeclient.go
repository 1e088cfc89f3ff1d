// Package mergeclient asks the agent what has become of the edits of migrated files, and tells it what to do with a held version. Both
// "postraft merge" and "postraft adopt" use it. Package filemerge defines the terms.
//
// The agent is not root, so it may be unable to read a file, such as one with passwords. A request then takes three steps:
//
//  1. The agent replies that the file needs root.
//  2. This process reads the version, and saves its entries in the agent's data directory.
//  3. The request is repeated for those files, with the digests of their versions.
package mergeclient

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
	"postraft/ops/client"
)

// Timeout is long enough for the merge of a file with millions of lines.
const Timeout = 5 * time.Minute

// maxReads limits how often a file is read again because it has changed meanwhile.
const maxReads = 3

// Merge is client.MergeFiles for a caller who may be able to read more files than the agent. A file keeps NeedsRoot only if this process
// may not read it either.
func Merge(ctx context.Context, agent *client.Client, request api.MergeRequest) ([]api.FileMerge, error) {
	files, err := agent.MergeFiles(ctx, request)
	if err != nil {
		return nil, err
	}
	needsRoot := func(file api.FileMerge) bool { return file.NeedsRoot }
	if !slices.ContainsFunc(files, needsRoot) {
		return files, nil
	}

	supplier, err := newSupplier(ctx, agent)
	if err != nil {
		return nil, err
	}
	request.Supplied = map[string]api.SuppliedVersion{}
	for i, file := range files {
		if !file.NeedsRoot {
			continue
		}
		version, err := supplier.supply(ctx, file.Table)
		if err != nil {
			files[i] = withReadError(file, err)
			continue
		}
		request.Supplied[file.Table] = version
	}
	if len(request.Supplied) == 0 {
		return files, ctx.Err()
	}

	request.Files = slices.Sorted(maps.Keys(request.Supplied))
	repeated, err := agent.MergeFiles(ctx, request)
	if err != nil {
		return nil, err
	}
	return combineReplies(request, files, repeated), nil
}

// A supplier reads versions for the agent.
type supplier struct {
	store     adoptedfile.Store
	reader    adoptedfile.Reader
	originals map[string]adoptedfile.Original // by table; empty if this process may not read the store
}

func newSupplier(ctx context.Context, agent *client.Client) (supplier, error) {
	configuration, err := agent.Configuration(ctx)
	if err != nil {
		return supplier{}, err
	}
	s := supplier{store: adoptedfile.Store(configuration.DataDir), originals: map[string]adoptedfile.Original{}}
	originals, err := s.store.Originals()
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return supplier{}, api.Errorf(api.Config, "read the agent's list of migrated files: %v", err)
	}
	for _, original := range originals {
		s.originals[original.Table] = original
	}

	// postmap(1) needs a main.cf, and a host need not have the default instance.
	if instances := s.store.Instances(); len(instances) > 0 {
		s.reader.ConfigDir = instances[0]
	}
	return s, nil
}

// supply is step 2 for the file of one table.
func (s supplier) supply(ctx context.Context, table string) (api.SuppliedVersion, error) {
	original, isKnown := s.originals[table]
	if !isKnown {
		return api.SuppliedVersion{}, fs.ErrPermission
	}
	version, err := s.store.Supply(ctx, s.reader, original)
	for reads := 1; errors.Is(err, adoptedfile.ErrBeingWritten) && reads < maxReads; reads++ {
		version, err = s.store.Supply(ctx, s.reader, original)
	}
	return version, err
}

// withReadError returns what is known about a file after step 2 has failed.
func withReadError(file api.FileMerge, err error) api.FileMerge {
	if errors.Is(err, fs.ErrPermission) {
		return file
	}
	file.NeedsRoot = false
	if errors.Is(err, fs.ErrNotExist) {
		file.IsMissing = true
		file.Held = nil
		return file
	}
	file.Held = &api.HeldVersion{
		Reason: api.HeldUnreadable,
		Cause:  "it cannot be read: " + err.Error(),
		Remedy: "correct the file",
	}
	return file
}

// combineReplies returns the reply of step 1, in which that of step 3 has replaced the files that needed root.
func combineReplies(request api.MergeRequest, first, repeated []api.FileMerge) []api.FileMerge {
	repeatedByTable := map[string]api.FileMerge{}
	for _, file := range repeated {
		repeatedByTable[file.Table] = file
	}
	var combined []api.FileMerge
	for _, earlier := range first {
		file, wasRepeated := repeatedByTable[earlier.Table]
		if !wasRepeated {
			combined = append(combined, earlier)
			continue
		}
		if request.IsShown {
			// The agent has forgotten the left-out keys of its first reply, but nobody has seen them yet.
			file.LeftOut.Keys = slices.Concat(earlier.LeftOut.Keys, file.LeftOut.Keys)
			file.LeftOut.Unlisted += earlier.LeftOut.Unlisted
		}
		combined = append(combined, file)
	}
	return combined
}
