package top

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// screen says what the space below the headline shows.
type screen int

const (
	appList screen = iota
	nodeList
	problems
	why
	logs
	targets // of a takeover
	confirm
)

type model struct {
	Options
	ctx           context.Context
	cluster       cluster
	width, height int
	picture       remote.Picture

	screen, list screen // list is the list to go back to
	filter       string
	typing       bool // keys go into the filter

	// Names, not positions: the rows change their order when an app gets a problem.
	app          policy.App
	node, target node.Name

	text    []string // of why and logs
	scroll  int      // lines from the top; for logs, from the bottom
	tail    *remote.LogTail
	visit   int // counts the screens, so that a late answer does not land on another one
	loading bool

	action  explain.Action
	preview remote.Preview
	message string // the progress or result of the last action, or why a key did nothing

	watched *doneMsg // the action whose result the message shows, while later pictures can still change that
}

type (
	pictureMsg struct {
		remote.Picture
		news bool
	}
	textMsg struct {
		visit int
		lines []string
	}
	doneMsg struct {
		title  string
		result result
		err    error
	}
	tickMsg struct{} // redraws the age of the picture
)

func newModel(ctx context.Context, c cluster, o Options) *model {
	return &model{Options: o, ctx: ctx, cluster: c, width: 80, height: 24, picture: remote.Picture{Document: &status.Document{}}}
}

func (m *model) Init() tea.Cmd {
	return tea.Tick(time.Second, func(time.Time) tea.Msg { return tickMsg{} })
}

func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	var cmd tea.Cmd
	switch msg := msg.(type) {
	case tickMsg:
		cmd = m.Init()
	case tea.WindowSizeMsg:
		if msg.Width > 0 && msg.Height > 0 { // a serial line has no size
			m.width, m.height = msg.Width, msg.Height
		}
	case pictureMsg:
		changed := msg.news || msg.Document != m.picture.Document
		if m.picture = msg.Picture; m.screen == logs && m.scroll == 0 || m.screen == why && changed {
			cmd = m.load()
		}
		m.judge(msg.Picture)
	case textMsg:
		if msg.visit == m.visit {
			m.text, m.loading = msg.lines, false
		}
	case doneMsg:
		m.finish(msg)
	case tea.KeyPressMsg:
		cmd = m.press(msg)
	}
	m.move(0) // keeps the selection on a row that exists
	return m, cmd
}

func (m *model) rows() []explain.Row {
	return slices.DeleteFunc(slices.Clone(m.picture.Rows), func(r explain.Row) bool { return !r.Matches(m.filter) })
}

// nodes returns the nodes with problems first.
func (m *model) nodes() []status.Node {
	nodes := m.picture.KnownNodes()
	slices.SortStableFunc(nodes, func(a, b status.Node) int { return explain.NodeTone(&a).Compare(explain.NodeTone(&b)) })
	return nodes
}

// seats returns the nodes that the chosen app could be moved to.
func (m *model) seats() []explain.Seat {
	if i := slices.IndexFunc(m.picture.Rows, func(r explain.Row) bool { return r.Name == m.app }); i >= 0 {
		return slices.DeleteFunc(slices.Clone(m.picture.Rows[i].Seats), func(s explain.Seat) bool { return s.Owns })
	}
	return nil
}

// step returns the name that is n places after the current one. If the current one is gone, it counts from the first.
func step[T any, N comparable](list []T, name func(T) N, current N, n int) (none N) {
	if len(list) == 0 {
		return none
	}
	i := max(slices.IndexFunc(list, func(item T) bool { return name(item) == current }), 0)
	return name(list[min(max(i+n, 0), len(list)-1)])
}

func (m *model) move(n int) {
	switch m.screen {
	case appList:
		m.app = step(m.rows(), func(r explain.Row) policy.App { return r.Name }, m.app, n)
	case nodeList:
		m.node = step(m.nodes(), func(n status.Node) node.Name { return n.Name }, m.node, n)
	case targets:
		m.target = step(m.seats(), func(s explain.Seat) node.Name { return s.Node }, m.target, n)
	case logs:
		m.scroll = min(max(m.scroll-n, 0), m.scrollMax())
	default:
		m.scroll = min(max(m.scroll+n, 0), m.scrollMax())
	}
}

func (m *model) press(k tea.KeyPressMsg) tea.Cmd {
	const far = 1 << 20
	key, onList := k.String(), m.screen == appList || m.screen == nodeList
	moves := map[string]int{"up": -1, "k": -1, "down": 1, "j": 1, "pgup": -m.height / 2, "pgdown": m.height / 2, "home": -far, "g": -far, "end": far, "G": far}
	switch {
	case key == "ctrl+c", key == "q" && onList && !m.typing:
		return tea.Quit
	case m.typing:
		m.typeFilter(k)
	case moves[key] != 0:
		m.move(moves[key])
	case key == "esc" && onList:
		m.filter = ""
		m.say("")
	case key == "esc", key == "q", key == "n" && m.screen == confirm:
		m.open(m.list)
	case key == "y" && m.screen == confirm && m.preview.Refusal == "":
		return m.start()
	case key == "enter" && m.screen == targets:
		m.ask(explain.Action{Verb: "takeover", App: m.app, Node: m.target})
	case onList:
		return m.pressOnList(key)
	}
	return nil
}

func (m *model) typeFilter(k tea.KeyPressMsg) {
	switch letters := []rune(m.filter); k.String() {
	case "esc":
		m.filter, m.typing = "", false
	case "enter":
		m.typing = false
	case "backspace":
		m.filter = string(letters[:max(len(letters)-1, 0)])
	default:
		m.filter += k.Text
	}
}

func (m *model) pressOnList(key string) tea.Cmd {
	a := m.picture.FindApp(m.app)
	switch {
	case key == "tab":
		m.list = nodeList - m.screen
		m.open(m.list)
	case key == "/":
		m.list, m.typing = appList, true
		m.open(appList)
	case key == "p":
		m.open(problems)
	case !m.MayAct && (key == "l" || key == "t" || key == "d"):
		m.say("your role may only read the status. This key needs the role operator")
	case key == "d" && m.screen == nodeList && m.node != "":
		m.askDrain(m.node)
	case m.screen != appList || a == nil:
	case key == "d" && a.Node == "":
		m.say("this app is on no single node. To choose a node, press Tab")
	case key == "d":
		m.askDrain(a.Node)
	case key == "w", key == "enter":
		m.open(why)
		return m.load()
	case key == "l" && a.IsFunction():
		m.say("the output of this function goes to its program")
	case key == "l" && a.Singleton:
		m.say("the output of this command goes to its regent run")
	case key == "l":
		m.open(logs)
		return m.load()
	case key == "t" && (!explain.MayMove(m.picture.Document, a) || len(m.seats()) == 0):
		m.ask(explain.Action{Verb: "takeover", App: a.Name, Node: a.Node}) // the preview says why not
	case key == "t":
		m.open(targets)
		m.target = explain.Successor(m.picture.Document, a)
	}
	return nil
}

func (m *model) open(s screen) {
	m.screen, m.text, m.scroll, m.tail, m.loading = s, nil, 0, &remote.LogTail{}, false
	m.visit++
}

// load fetches the text of the screens why and logs.
func (m *model) load() tea.Cmd {
	p, a, visit, s, tail := m.picture, m.picture.FindApp(m.app), m.visit, m.screen, m.tail
	if a == nil || m.loading || s == logs && p.Outdated {
		return nil
	}
	m.loading = true
	return func() tea.Msg {
		if s == logs {
			return textMsg{visit, m.cluster.logs(m.ctx, p, a, tail)}
		}
		return textMsg{visit, m.cluster.why(m.ctx, p, a)}
	}
}

func (m *model) askDrain(n node.Name) {
	if m.picture.FindNode(n).Drained {
		m.ask(explain.Action{Verb: "undrain", Node: n})
	} else {
		m.ask(explain.Action{Verb: "drain", Node: n})
	}
}

func (m *model) ask(a explain.Action) {
	m.open(confirm)
	m.action = a
	m.preview = m.picture.Preview(a)
}

func (m *model) start() tea.Cmd {
	action, seen := m.action, m.preview
	m.open(m.list)
	m.say(seen.Title + ": the cluster is working on it")
	return func() tea.Msg {
		r, err := m.cluster.do(m.ctx, action, seen)
		return doneMsg{seen.Title, r, err}
	}
}

func (m *model) finish(d doneMsg) {
	switch {
	case d.err == nil:
		m.say(d.title + ": the cluster has taken the command")
		m.watched = &d
		m.judge(d.result.after)
	case errors.Is(d.err, remote.ErrChanged):
		m.say(d.title + ": nothing was done, because the cluster has changed since the preview. Press the key again")
	default:
		m.say(d.title + ": " + remote.Describe(d.err))
	}
}

// say replaces the message for good.
func (m *model) say(text string) {
	m.message = text
	m.watched = nil
}

// judge keeps the message about the last action true. An app may fail after the action has succeeded.
func (m *model) judge(p remote.Picture) {
	d := m.watched
	if d == nil || p.Outdated || p.Taken.Before(d.result.after.Taken) {
		return
	}
	switch s := d.result.sequel(p.Document); {
	case s.Err != nil:
		m.say(fmt.Sprintf("%s: that was done, but it has not lasted. %v", d.title, errors.Unwrap(s.Err)))
	case s.Pending:
		m.message = d.title + ": no result yet: " + s.Text
	default:
		m.message = strings.Join(append([]string{d.title + ": done"}, d.result.Warnings...), ". Careful: ")
	}
}
