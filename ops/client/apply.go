package client

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"postraft/ops/api"
)

// Apply atomically writes what the named files of a directory have changed since the last apply, and keeps the changes of others. force
// overrides the safety checks, and makes the tables equal to the files.
func (c *Client) Apply(ctx context.Context, dir fs.FS, names []string, force bool) (api.ApplyReply, error) {
	return c.apply(ctx, dir, names, url.Values{"force": {strconv.FormatBool(force)}})
}

// ApplyUnchecked is Apply that overrides the safety checks, but keeps the changes of others.
func (c *Client) ApplyUnchecked(ctx context.Context, dir fs.FS, names []string) (api.ApplyReply, error) {
	// An agent that ignores keep_modified would revert those changes.
	header, err := c.fetchHeader(ctx, request{path: apiPath("tables")})
	if err != nil {
		return api.ApplyReply{}, err
	}
	if !slices.Contains(strings.Split(header.Get(api.FeaturesHeader), ", "), api.FeatureApplyMerge) {
		tooOld := api.Errorf(api.Refused, "the agent at %s is too old to keep the changes of others in a forced apply", c.address)
		return api.ApplyReply{}, tooOld.AdviseUnchanged("upgrade that agent, or use another relay")
	}
	return c.apply(ctx, dir, names, url.Values{"force": {"true"}, "keep_modified": {"true"}})
}

func (c *Client) apply(ctx context.Context, dir fs.FS, names []string, query url.Values) (api.ApplyReply, error) {
	reader, writer := io.Pipe()
	parts := multipart.NewWriter(writer)
	var sender sync.WaitGroup
	var sendErr error
	sender.Go(func() {
		sendErr = writeFiles(parts, dir, names)
		writer.CloseWithError(sendErr)
	})
	reply, err := call[api.ApplyReply](ctx, c, request{
		method:    http.MethodPost,
		path:      apiPath("apply"),
		query:     query,
		upload:    reader,
		mediaType: parts.FormDataContentType(),
		effect:    changesTables,
	})
	reader.Close()
	sender.Wait()
	if sendErr != nil && !errors.Is(sendErr, io.ErrClosedPipe) {
		// The agent has not received the end of the body, so it has changed nothing.
		return api.ApplyReply{}, api.Classify(sendErr)
	}
	return reply, err
}

func writeFiles(parts *multipart.Writer, dir fs.FS, names []string) error {
	for _, name := range names {
		if err := writeFile(parts, dir, name); err != nil {
			return err
		}
	}
	return parts.Close()
}

func writeFile(parts *multipart.Writer, dir fs.FS, name string) error {
	file, err := dir.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	part, err := parts.CreateFormFile("file", name)
	if err != nil {
		return err
	}
	_, err = io.Copy(part, file)
	return err
}
