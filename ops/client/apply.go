package client

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"mime/multipart"
	"net/http"
	"net/url"
	"strconv"
	"sync"

	"postraft/ops/api"
)

// Apply atomically makes the tables equal to the named files of a directory. force also reverts the changes of others.
func (c *Client) Apply(ctx context.Context, dir fs.FS, names []string, force bool) (api.ApplyReply, error) {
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
		query:     url.Values{"force": {strconv.FormatBool(force)}},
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
