package apiv1

import (
	"io"
	"mime/multipart"

	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/internal/service"
)

// applyDirectory makes the tables equal to the files in a multipart body.
func applyDirectory(r *gate.Request) (api.ApplyReply, error) {
	parts, err := r.MultipartReader()
	if err != nil {
		return api.ApplyReply{}, api.Errorf(api.Usage, "want the files as multipart/form-data, as curl -F file=@virtual sends them")
	}
	request := service.ApplyRequest{DryRun: r.Flag("dry_run"), Force: r.Flag("force")}
	reply, warnings, err := r.Session.Apply(r.Context(), uploadedDirectory{parts: parts}, request)
	r.SetWarnings(warnings)
	return reply, err
}

// An uploadedDirectory has one file in each part of a body.
type uploadedDirectory struct {
	parts *multipart.Reader
}

// Next implements service.Directory.
func (d uploadedDirectory) Next() (string, io.Reader, error) {
	part, err := d.parts.NextPart()
	switch {
	case err == io.EOF: // A body that ends too early gives an error that wraps io.EOF.
		return "", nil, err
	case err != nil:
		return "", nil, api.Errorf(api.Usage, "read request: %v", err)
	case part.FileName() == "":
		return "", nil, api.Errorf(api.Usage, "the part %.200q has no file name, which would name its table", part.FormName())
	}
	return part.FileName(), part, nil
}
