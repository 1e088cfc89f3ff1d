package postfix

import (
	"fmt"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
)

// awaitRcpt waits until the reply for a recipient begins with a code.
func (r *relay) awaitRcpt(recipient, code string) {
	r.t.Helper()
	testkit.Within(r.t, testkit.LongPatience, code+" for "+recipient, func() error {
		reply, err := r.rcpt("a@sender.test", recipient)
		if err != nil || !strings.HasPrefix(reply, code) {
			return fmt.Errorf("the reply is %q, %v", reply, err)
		}
		return nil
	})
}

// TestAdopt_UnmergedEditDefers ensures that a relay defers the recipients that edits of its original files add, and no others, until
// somebody merges or reverts the edits.
func TestAdopt_UnmergedEditDefers(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const boxes = "box@relay.test x\n"
	r := newRelay(t, map[string]string{
		"recipient_delimiter":  "+",
		"virtual_alias_maps":   "lmdb:$config_directory/virtual",
		"relay_recipient_maps": "lmdb:$config_directory/recipients",
	}, map[string]string{"lmdb:virtual": infoAlias, "lmdb:recipients": boxes})
	r.start()
	r.mustAdopt(adoptRun{flags: "--yes"})

	r.agent.Must("", "put", "virtual", "team@alias.test", "box@relay.test, jobs@alias.test")

	r.write(r.path("recipients"), boxes+"kim@relay.test x\n")
	r.write(r.path("virtual"), infoAlias+workshopAlias+"box@relay.test box@far.test\nann+cv@relay.test box@relay.test\n"+
		"jobs@alias.test box@relay.test\n")
	r.postmapVirtual()
	r.awaitRcpt("kim@relay.test", "451")
	r.awaitRcpt("workshop@alias.test", "451")

	// All recipients go through one smtpd(8) process, in this order.
	recipients := []struct{ address, code string }{
		{address: "Workshop+2@Alias.test", code: "451"},
		{address: "nobody@alias.test", code: "550"},
		{address: "box@relay.test", code: "250"},
		{address: "nobody@relay.test", code: "550"},
		{address: "ann+cv@relay.test", code: "451"},
		{address: "ann@relay.test", code: "550"},
		{address: "info@alias.test", code: "250"},
	}
	commands := []string{"EHLO client.test", "MAIL FROM:<a@sender.test>"}
	for _, recipient := range recipients {
		commands = append(commands, "RCPT TO:<"+recipient.address+">")
	}
	replies, err := r.dialog(commands...)
	if err != nil {
		t.Fatal(err)
	}
	for i, recipient := range recipients {
		if reply := replies[2+i]; !strings.HasPrefix(reply, recipient.code) {
			t.Errorf("%s gets %q, want %s", recipient.address, reply, recipient.code)
		}
	}

	// An added address that is a member of a list must not stop the mail for the other members.
	r.mustSend("team@alias.test")
	r.wantDelivery("box@relay.test", "sent")

	trace, _ := r.agent.Command("", "route", "workshop@alias.test")
	wantAll(t, trace, "451", "has not been merged into table virtual")
	testkit.Eventually(t, "one problem for both files", func() error {
		screen := clitest.NewCLI(t, r.agent.Path("run")).RunOnTerminal("", "status").Out
		words := strings.Join(strings.Fields(screen), " ")
		if !strings.Contains(words, "2 adopted files differ") || !strings.Contains(words, "defers") || strings.Count(words, "--repair") != 1 {
			return fmt.Errorf("status says: %s", screen)
		}
		return nil
	})

	r.write(r.path("recipients"), boxes)
	r.awaitRcpt("kim@relay.test", "550")
	r.mustAdopt(adoptRun{flags: "--yes --repair"})
	r.wantRcpt("a@sender.test", "workshop@alias.test", "250")
}
