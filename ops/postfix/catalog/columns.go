package catalog

// This file has the types of the fields of an Entry.

// A Role is the part that a table plays on the way of a message.
type Role int

// The roles.
const (
	Other        Role = iota // none of the following; the entries of such a table are not checked
	Aliases                  // replaces recipients
	LocalAliases             // aliases(5)
	Recipients               // has the valid addresses of an address class
	Domains                  // has the domains of an address class
	Canonical                // replaces senders too, so a target need not be a recipient
	Relocated                // relocated(5)
	BCC                      // adds the recipient of a copy
	Transport                // transport(5)
	Delivery                 // selects a transport, a next hop or a TLS policy, by other keys than those of transport(5)
	Access                   // access(5)
	Postscreen               // admits or refuses clients before they reach smtpd(8)
	Networks                 // has the trusted clients
	Content                  // header_checks(5)
)

// A KeyForm says which keys Postfix looks up.
type KeyForm int

// The forms of keys.
const (
	UnknownKeys   KeyForm = iota
	AddressKeys           // user@domain, user in a local domain, and last @domain, as in virtual(5)
	UserKeys              // a local name or a login
	DomainKeys            // a domain or a next hop, and in some uses its parents
	TransportKeys         // user@domain, the domain, its parents and *, as in transport(5)
	RecipientKeys         // user@domain, the domain, its parents and user@, as in access(5)
	SenderKeys            // the same forms of the sender, or <>
	HostKeys              // the name, the IP address or the certificate of a host
	TextKeys              // a line of a message, a command, a reply or a keyword
)

// A Grammar is the syntax of the values.
type Grammar int

// The grammars.
const (
	AnyText          Grammar = iota // not described here
	Ignored                         // only the presence of the key counts
	OneAddress                      // as in canonical(5)
	AddressList                     // as in virtual(5)
	LocalTargets                    // addresses, local names, commands, files and :include: lists
	LoginList                       // the names of SASL users
	MailboxPath                     // a path below virtual_mailbox_base
	Command                         // a shell command
	TransportNextHop                // transport:nexthop
	TransportOrDunno                // the same, or DUNNO to end the search
	NextHopOrDunno                  // a next hop, or DUNNO
	TLSPolicy                       // a security level with attributes
	AccessAction                    // as in access(5)
	PostscreenAction                // permit, reject or dunno
	ContentAction                   // as in header_checks(5)
	OutboundAction                  // those of header_checks(5) that smtp(8) supports
	Password                        // user:password
	PrivateKeys                     // keys and certificates, as postmap -F stores them
	SharedCache                     // written by a daemon, and useful on other hosts
	HostCache                       // written by a daemon, and useful on its own host only
)

// A MissEffect says what it means for a message that an address is not found.
type MissEffect int

// The effects of a miss.
const (
	Continues        MissEffect = iota // the miss says nothing about the validity of the address
	MayReject                          // an entry would have made the recipient valid, so a later miss may now reject it
	RejectsRecipient                   // the recipient is unknown, if its domain is in the Entry's Class
	RejectsLogin                       // no login owns the sender address; the restrictions decide whether that matters
)

// TenantRights say what a token that is limited to some domains may write. Package tenant has the rules for each Grammar.
type TenantRights int

// The rights of a tenant.
const (
	NoRights      TenantRights = iota // the keys do not belong to a domain, or the values grant privileges
	OwnEntries                        // entries whose keys are in its domains
	OwnRejections                     // the same, but without OK, which would apply to the recipients of all domains
)

// A Reader is a program that opens the tables of a use.
type Reader struct {
	Program string // the name of a daemon in master.cf, or a command
	Proxy   ProxySupport
}

// StandaloneSMTP is the Program that runs smtpd(8) as the calling user, with the parameters of main.cf.
const StandaloneSMTP = "sendmail -bs"

// ProxySupport says whether a program can read a table through proxymap(8), and if not, why.
type ProxySupport int

// The kinds of support.
const (
	AcceptsProxy    ProxySupport = iota
	RefusesProxy                 // the table decides with whose privileges mail is delivered (DICT_FLAG_PARANOID)
	RunsAsCaller                 // the calling user cannot connect to the private socket of proxymap(8)
	OpensTooEarly                // the program opens the table before it knows the type "proxy"
	AdmitsOnFailure              // proxy: works, but a failed lookup lets denied clients in
	ExitsOnFailure               // proxy: works, but a failed lookup keeps the daemon from starting
)
