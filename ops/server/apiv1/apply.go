package apiv1

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"mime/multipart"

	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service"
)

// applyDirectory deploys the files in a multipart body.
func applyDirectory(r *gate.Request) (api.ApplyReply, error) {
	_, params, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || params["boundary"] == "" {
		return api.ApplyReply{}, api.Errorf(api.Usage, "want the files as multipart/form-data, as curl -F file=@virtual sends them")
	}
	request := service.ApplyRequest{DryRun: r.Flag("dry_run"), Force: r.Flag("force"), KeepModified: r.Flag("keep_modified")}
	reply, warnings, err := r.Session.Apply(r.Context(), newUploadedDirectory(r.Body, params["boundary"]), request)
	r.SetWarnings(warnings)
	return reply, err
}

// An uploadedDirectory has one file in each part of a body.
type uploadedDirectory struct {
	body    io.Reader
	parts   *multipart.Reader
	closing []byte // the delimiter after the last part
	tail    []byte // the end of what has been read of the body
}

func newUploadedDirectory(body io.Reader, boundary string) *uploadedDirectory {
	d := &uploadedDirectory{body: body, closing: []byte("\n--" + boundary + "--")}
	d.parts = multipart.NewReader(io.TeeReader(body, d), boundary)
	return d
}

// Write keeps the tail of the body.
func (d *uploadedDirectory) Write(p []byte) (int, error) {
	const tailBytes = 8 << 10 // more than package multipart reads ahead
	d.tail = append(d.tail, p...)
	if len(d.tail) > 2*tailBytes {
		d.tail = append(d.tail[:0], d.tail[len(d.tail)-tailBytes:]...)
	}
	return len(p), nil
}

// Next implements service.Directory.
func (d *uploadedDirectory) Next() (string, io.Reader, error) {
	part, err := d.parts.NextPart()
	switch {
	case err == io.EOF && bytes.Contains(d.tail, d.closing):
		d.skipRest()
		return "", nil, err
	case errors.Is(err, io.EOF):
		// Package multipart also takes the end of the body for the regular one if it comes within the header of a part.
		return "", nil, api.Errorf(api.Usage, "read request: the body ends before its last boundary")
	case err != nil:
		return "", nil, api.Errorf(api.Usage, "read request: %v", err)
	case part.FileName() == "":
		return "", nil, api.Errorf(api.Usage, "the part %.200q has no file name, which would name its table", part.FormName())
	}
	return part.FileName(), part, nil
}

// skipRest reads what follows the last boundary, which is normally just the end of the body. If the agent replied before that end, it would
// close the connection while the client or a proxy is still writing, and they could lose the reply.
func (d *uploadedDirectory) skipRest() {
	const maxRestBytes = 4 << 10
	io.CopyN(io.Discard, d.body, maxRestBytes) // The directory is complete, so an error does not matter.
}
