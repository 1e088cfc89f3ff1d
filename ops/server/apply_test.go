package server

import (
	"fmt"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest"
)

const (
	partBoundary  = "boundary"
	multipartType = "multipart/form-data; boundary=" + partBoundary
)

// multipartFile returns a body with files, from alternating names and texts.
func multipartFile(namesAndTexts ...string) string {
	var body strings.Builder
	for i := 0; i < len(namesAndTexts); i += 2 {
		fmt.Fprintf(&body, "--%s\r\nContent-Disposition: form-data; name=file; filename=%q\r\n\r\n%s\r\n",
			partBoundary, namesAndTexts[i], namesAndTexts[i+1])
	}
	return body.String() + "--" + partBoundary + "--\r\n"
}

func TestApply_NamesTheTokenOfAnotherChange(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	deploy := token(t, local, api.Token{Name: "deploy", Write: true})
	files := multipartFile("v", "a 1\n", "README", "ignored")
	r.token = deploy
	r.wants(200, `"without_file":["t"]`, "POST", "/v1/apply", files, "Content-Type", multipartType)
	r.token = token(t, local, api.Token{Name: "help-desk", Write: true})
	r.shows(true, "deployed from a file", "/tables/v/entry?key=b")
	r.shows(false, "deployed from a file", "/tables/t")
	r.wants(200, `"changed":true`, "PUT", entryPath("v", "b"), `{"value":"2"}`)
	r.token = deploy
	r.wants(200, `"kept":[{"table":"v","key":"b"`, "POST", "/v1/apply", files, "Content-Type", multipartType)
	r.wants(200, `"changed":false`, "POST", "/v1/apply?force&keep_modified", files, "Content-Type", multipartType)
	r.wants(412, `"token":"help-desk"`, "POST", "/v1/apply", multipartFile("v", "a 1\nb 3\n"), "Content-Type", multipartType)
	r.wants(200, `"token":"help-desk"`, "POST", "/v1/apply?force", files, "Content-Type", multipartType)
	r.wants(200, `"changed":false`, "POST", "/v1/apply", files, "Content-Type", multipartType)
}

func TestApply_IncompleteUploadChangesNothing(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	r := serveLocal(t, node, nil).raw(t)
	body := multipartFile("v", "a 1\nb 2\n", "w", "a 1\n")
	for _, end := range []string{"b 2", "filename=\"w", "--" + partBoundary + "--"} {
		status, reply, _ := r.do("POST", "/v1/apply", body[:strings.Index(body, end)], "Content-Type", multipartType)
		if _, exists := node.FSM().State().Table("v"); status != 400 && status != 422 || exists {
			t.Errorf("cut before %q: status %d, created %v: %s", end, status, exists, reply)
		}
	}
	r.wants(400, "multipart/form-data", "POST", "/v1/apply", "a 1\n")
	r.wants(422, "two files", "POST", "/v1/apply", multipartFile("v", "a 1\n", "v.csv", "a,1\n"), "Content-Type", multipartType)
}
