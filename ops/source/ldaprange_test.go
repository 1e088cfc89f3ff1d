package source

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"postraft/dict"
)

// maxValRange is the number of values of one attribute that a rangeProxy returns at a time.
const maxValRange = 3

// A rangeProxy makes slapd return the values of large attributes in ranges, as Active Directory does.
type rangeProxy struct {
	address  string
	truncate atomic.Bool // return nothing for the ranges after the first
}

func startRangeProxy(t *testing.T, server string) *rangeProxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	proxy := &rangeProxy{address: listener.Addr().String()}
	var group sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		group.Wait()
	})
	group.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			upstream, err := net.Dial("tcp", server)
			if err != nil {
				t.Error(err)
				client.Close()
				return
			}
			starts := &sync.Map{} // the index of the first value to return, by message ID
			group.Go(func() { relayPackets(client, upstream, func(p *ber.Packet) { removeRange(p, starts) }) })
			group.Go(func() { relayPackets(upstream, client, func(p *ber.Packet) { proxy.applyRange(p, starts) }) })
		}
	})
	return proxy
}

func relayPackets(from, to net.Conn, edit func(*ber.Packet)) {
	defer to.Close()
	for {
		packet, err := ber.ReadPacket(from)
		if err != nil {
			return
		}
		edit(packet)
		if _, err := to.Write(reencode(packet).Bytes()); err != nil {
			return
		}
	}
}

// reencode returns a packet whose encoding reflects changes of its children.
func reencode(packet *ber.Packet) *ber.Packet {
	if packet.TagType != ber.TypeConstructed {
		return packet
	}
	fresh := ber.Encode(packet.ClassType, packet.TagType, packet.Tag, nil, "")
	for _, child := range packet.Children {
		fresh.AppendChild(reencode(child))
	}
	return fresh
}

func octetString(text string) *ber.Packet {
	return ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, text, "")
}

// removeRange turns a request for a range into one for the whole attribute.
func removeRange(message *ber.Packet, starts *sync.Map) {
	request := message.Children[1]
	if request.Tag != ldap.ApplicationSearchRequest {
		return
	}
	attributes := request.Children[7].Children
	for i, attribute := range attributes {
		name, bounds, ok := strings.Cut(attribute.Data.String(), ";range=")
		if ok {
			var start int
			fmt.Sscanf(bounds, "%d-", &start)
			starts.Store(message.Children[0].Value, start)
			attributes[i] = octetString(name)
		}
	}
}

// applyRange cuts the attributes of an entry to the requested range.
func (p *rangeProxy) applyRange(message *ber.Packet, starts *sync.Map) {
	entry := message.Children[1]
	if entry.Tag != ldap.ApplicationSearchResultEntry {
		return
	}
	stored, _ := starts.Load(message.Children[0].Value)
	start, _ := stored.(int)
	if start > 0 && p.truncate.Load() {
		entry.Children[1].Children = nil
	}
	for _, attribute := range entry.Children[1].Children {
		values := attribute.Children[1]
		if len(values.Children) <= maxValRange {
			continue
		}
		end := "*"
		values.Children = values.Children[start:]
		if len(values.Children) > maxValRange {
			values.Children = values.Children[:maxValRange]
			end = fmt.Sprint(start + maxValRange - 1)
		}
		attribute.Children[0] = octetString(fmt.Sprintf("%s;range=%d-%s", attribute.Children[0].Data, start, end))
	}
}

// TestLDAP_RangedValues ensures that members, values and keys are complete if the server returns them in ranges, and that a
// missing range is an error. Postfix asks slapd directly, because it reads only the first range.
func TestLDAP_RangedValues(t *testing.T) {
	t.Parallel()
	d := newDirectory()
	var users, aliases, forwards []string
	keys := []string{"all@x", "outer@x"}
	for i := 10; i > 0; i-- {
		user := fmt.Sprint("u", i)
		d.add(user, "forward: "+user+"@y")
		users = append(users, user)
		aliases = append(aliases, "mail: alias-"+user+"@x")
		forwards = append(forwards, "forward: "+user+"@z")
		keys = append(keys, "alias-"+user+"@x")
	}
	d.add("all", "mail: all@x", members(users...))
	d.add("inner", "description: no key", members(users[:6]...))
	d.add("outer", "mail: outer@x", members("inner"))
	d.add("busy", append(aliases, forwards...)...)
	fill := d.start(t)
	proxy := startRangeProxy(t, fill.Replace("<address>"))

	const settings = "special_result_attribute = member\nleaf_result_attribute = description\n"
	ldapCase{settings: siteSettings + settings}.compare(t, fill, keys...)
	want, _ := readSite(t, fill, settings)
	got, reading := readSite(t, fill, settings+"server_host = "+proxy.address)
	if len(got) != len(keys) || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("with ranges: %v\nwithout: %v", got, want)
	}
	if len(reading.Notices) > 0 || !strings.Contains(strings.Join(reading.Remarks, ""), "range") {
		t.Errorf("notices %q, remarks %q", reading.Notices, reading.Remarks)
	}

	proxy.truncate.Store(true)
	source := siteSource(fill, settings+"server_host = "+proxy.address)
	_, err := source.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
	if err == nil || !strings.Contains(err.Error(), "range") {
		t.Errorf("with a missing range: %v", err)
	}
}
