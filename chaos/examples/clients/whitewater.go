// The loop of a client program for Whitewater, in Go 1.27 or later. Copy this file next to your client:
//
//	func main() { Serve(connect) }
//
//	func connect(node Node) (*client, error) // connects to this one node; an error here is `fail`
//	func (c *client) Read(key string) (value string, found bool, err error)
//	func (c *client) Write(key, value string) error
//	// Only the methods that `operations` in the store file names:
//	func (c *client) Cas(key, expected, value string) (swapped bool, err error)
//	func (c *client) Create(key, value string) (created bool, err error)
//	func (c *client) Delete(key string) error
//	func (c *client) Txn(steps []Step) error // runs and commits the steps, and sets Elements of each read
//	func (c *client) Status() (Status, error)
//	func (c *client) Close() error // optional
//	// Only with `locks` in the store file:
//	func (c *client) Acquire(key, owner string, ttl time.Duration) (Acquisition, error) // does not wait for the lock
//	func (c *client) Release(key, owner string) (released bool, err error)
//	func (c *client) Renew(key, owner string, ttl time.Duration) (renewed bool, err error) // only with `renewals: true`
//
// Return Fail(err) if an operation was certainly not executed and never will be, or Disconnected(err) if the client also needs to be
// replaced. Any other error, and a panic, makes its outcome unknown.
// Never send a write twice. The loop answers `unknown` if a call takes longer than node.Timeout, but cannot end the call.
// A client gets one operation at a time, and is replaced after any error but Fail. With ServeShared, each node has one client for all
// operations at once: it must be safe for that, and is replaced only after five timeouts with nothing but such errors.
// Whatever is printed goes to standard error.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Node is the node that a client speaks to.
type Node struct {
	Name     string
	Address  string // host:port, for clients
	Host     string
	Port     int
	Ports    map[string]string // the addresses of all its ports, by name
	Nodes    map[string]string // the addresses of all nodes for clients, by name
	Settings map[string]string
	Timeout  time.Duration
}

// Status is what a node says about itself. Fields that are left empty are not reported.
type Status struct {
	Role   string `json:"role,omitempty"` // "leader" or "follower"
	Term   uint64 `json:"term,omitempty"`
	Index  uint64 `json:"index,omitempty"`
	Digest string `json:"digest,omitempty"`
}

// Acquisition is the result of Acquire.
type Acquisition struct {
	Granted bool
	Token   uint64 // the fencing token of a grant, if the store has any
	Holder  string // the owner that holds a refused lock, if the store names it
}

// Step is a step of a transaction: it appends Element to the list of Key, or reads that list.
type Step struct {
	IsRead       bool
	Key, Element string
	Elements     []string // the result of a read; empty, but not nil, if the key is absent
}

// Operations are those that every client has.
type Operations interface {
	Read(key string) (value string, found bool, err error)
	Write(key, value string) error
}

// Fail marks an error after which the operation was not executed, and never will be.
func Fail(err error) error { return loopFailure{err, "fail"} }

// Disconnected is Fail for an operation that was not sent, because the connection of this client is broken.
func Disconnected(err error) error { return loopFailure{err, "disconnected"} }

// Serve answers requests until standard input ends.
func Serve[C Operations](connect func(Node) (C, error)) { loopServe(connect, false) }

// ServeShared is Serve with one client for each node, which must be safe for concurrent use.
func ServeShared[C Operations](connect func(Node) (C, error)) { loopServe(connect, true) }

func loopServe[C Operations](connect func(Node) (C, error), shared bool) {
	input := json.NewDecoder(os.Stdin)
	var opening struct {
		ID, Protocol uint64
		Nodes, With  map[string]string
		Ports        map[string]map[string]string
		Timeout      time.Duration `json:"timeout_ms"`
	}
	if err := input.Decode(&opening); err != nil || opening.Protocol != 1 {
		loopQuit("this whitewater.go speaks protocol 1, not %d (%v)", opening.Protocol, err)
	}
	pools := map[string]*loopPool{}
	for name, address := range opening.Nodes {
		host, digits, _ := net.SplitHostPort(address)
		port, _ := strconv.Atoi(digits)
		node := Node{name, address, host, port, opening.Ports[name], opening.Nodes, opening.With, opening.Timeout * time.Millisecond}
		pool := &loopPool{node: node, connect: func() (Operations, error) { return connect(node) }, calls: map[*loopCall]bool{}}
		if shared {
			pool.clients = &loopShared{loopPool: pool}
		} else {
			pool.clients = &loopUnshared{loopPool: pool}
		}
		pools[name] = pool
	}
	loopAnswer{ID: opening.ID, Type: "ok", Concurrent: true}.send()
	for {
		var request loopRequest
		if input.Decode(&request) != nil {
			break
		}
		pools[request.Node].accept(request)
	}
	for _, pool := range pools {
		pool.unanswered.Wait()
	}
}

const (
	// The deadline of a request, in percent of the timeout. It leaves a driver that keeps the timeout the time to report its own error.
	loopDeadlinePercent = 105
	// For so many timeouts, a shared client may give only errors, or be opening, before another is opened.
	loopPatience = 5
	// Whitewater has no more open requests for one node.
	loopIdleMax = 64
	// With so many blocked calls, a silent node gets one request at a time.
	loopBlockedMany = 64
	// With so many for one node, the program ends, since nothing else frees them.
	loopBlockedMax = 1024
)

type loopFailure struct {
	error
	kind string
}

// Whether a connection may be broken after this outcome. `disconnected` is answered as `fail`.
func loopIsBroken(kind string) bool { return kind == "unknown" || kind == "disconnected" }

type loopRequest struct {
	ID                                   uint64
	F, Node, Key, Expected, Value, Owner string
	TTL                                  time.Duration `json:"ttl_ms"`
	Steps                                [][3]string
}

type loopAnswer struct {
	ID         uint64  `json:"id"`
	Type       string  `json:"type"`
	Value      *string `json:"value"`
	Error      string  `json:"error,omitempty"`
	Concurrent bool    `json:"concurrent,omitempty"`
	Token      *uint64 `json:"token,omitempty"`
	Holder     string  `json:"holder,omitempty"`
	Steps      [][]any `json:"steps,omitempty"`
	Status
}

// A client, and what is known of its health.
type loopHeld struct {
	client       Operations
	failingSince time.Time
	isSuspect    bool
}

func (held *loopHeld) close() {
	if closer, ok := held.client.(io.Closer); ok {
		_ = loopGuard(closer.Close)
	}
}

// A request, and the client that it was handed to.
type loopCall struct {
	loopRequest
	deadline time.Time
	timer    *time.Timer
	held     *loopHeld
}

type loopClients interface {
	// Finds a client for a request, and has it run.
	assign(call *loopCall)
	// Learns from the answer to a request that this client had.
	judge(held *loopHeld, kind string)
	// Takes a client back when its call has returned, however late.
	release(held *loopHeld, kind string)
}

// The requests and clients of one node. The lock guards all of them, and is never held while the driver runs.
type loopPool struct {
	node       Node
	connect    func() (Operations, error)
	lock       sync.Mutex
	clients    loopClients
	calls      map[*loopCall]bool // those without an answer
	unanswered sync.WaitGroup
	isSilent   bool // no operation has returned since a deadline was missed
	busy       int  // goroutines
}

func (pool *loopPool) limit() time.Duration { return pool.node.Timeout * loopDeadlinePercent / 100 }

func (pool *loopPool) accept(request loopRequest) {
	call := &loopCall{loopRequest: request, deadline: time.Now().Add(pool.limit())}
	pool.lock.Lock()
	defer pool.lock.Unlock()
	blocked := pool.busy - len(pool.calls)
	if blocked >= loopBlockedMax {
		loopQuit("%d calls for %s have not returned; give the driver a timeout", blocked, pool.node.Name)
	}
	pool.calls[call] = true
	pool.unanswered.Add(1)
	call.timer = time.AfterFunc(time.Until(call.deadline), func() { pool.expire(call) })
	if blocked >= loopBlockedMany && pool.isSilent && len(pool.calls) > 1 {
		pool.refuse(call, "not sent: too many earlier calls have not returned")
	} else {
		pool.clients.assign(call)
	}
}

func (pool *loopPool) expire(call *loopCall) {
	pool.lock.Lock()
	defer pool.lock.Unlock()
	if pool.calls[call] {
		pool.isSilent = true
		why := "the driver did not return in time"
		if call.held == nil {
			why = "no client was open in time"
		}
		pool.finish(call, loopAnswer{Type: "unknown", Error: why})
	}
}

func (pool *loopPool) run(call *loopCall, held *loopHeld) {
	pool.lock.Lock()
	if !time.Now().Before(call.deadline) {
		pool.clients.release(held, "unused")
		pool.lock.Unlock()
		return
	}
	call.held = held
	pool.lock.Unlock()
	answer := loopAnswer{Type: "ok"}
	if err := loopGuard(func() error { return loopExecute(held.client, call.loopRequest, &answer) }); err != nil {
		answer = loopAnswer{Type: "unknown", Error: fmt.Sprint(err)}
		if failure, ok := errors.AsType[loopFailure](err); ok {
			answer.Type = failure.kind
		}
	}
	pool.lock.Lock()
	defer pool.lock.Unlock()
	pool.isSilent = false
	pool.finish(call, answer)
	pool.clients.release(held, answer.Type)
}

// A new client, or why there is none.
func (pool *loopPool) open() (*loopHeld, string) {
	var client Operations
	if err := loopGuard(func() (err error) { client, err = pool.connect(); return err }); err != nil {
		return nil, fmt.Sprint("cannot connect: ", err)
	}
	return &loopHeld{client: client}, ""
}

// Answers a request that no client will get. To a probe, `fail` would say that the node responds.
func (pool *loopPool) refuse(call *loopCall, why string) {
	kind := "fail"
	if call.Key == "whitewater-probe" {
		kind = "unknown"
	}
	pool.finish(call, loopAnswer{Type: kind, Error: why})
}

// Answers a request, unless it has its answer.
func (pool *loopPool) finish(call *loopCall, answer loopAnswer) {
	if !pool.calls[call] {
		return
	}
	answer.ID = call.ID
	answer.send()
	if call.held != nil {
		pool.clients.judge(call.held, answer.Type)
	}
	call.timer.Stop()
	delete(pool.calls, call)
	pool.unanswered.Done()
}

func (pool *loopPool) spawn(job func()) {
	pool.busy++
	go func() {
		job()
		pool.lock.Lock()
		defer pool.lock.Unlock()
		pool.busy--
	}()
}

func (pool *loopPool) start(call *loopCall, held *loopHeld) {
	pool.spawn(func() { pool.run(call, held) })
}

// A client for each call. One is suspect if it has been idle since an `unknown` of another.
type loopUnshared struct {
	*loopPool
	idle []*loopHeld // the suspects first
}

func (pool *loopUnshared) assign(call *loopCall) {
	switch last := len(pool.idle) - 1; {
	case last < 0:
		pool.spawn(func() { pool.openFor(call) })
	case pool.idle[0].isSuspect:
		pool.start(call, pool.idle[0])
		pool.idle = pool.idle[1:]
	default:
		pool.start(call, pool.idle[last])
		pool.idle = pool.idle[:last]
	}
}

func (pool *loopUnshared) openFor(call *loopCall) {
	held, why := pool.open()
	if held != nil {
		pool.run(call, held)
		return
	}
	pool.lock.Lock()
	defer pool.lock.Unlock()
	pool.refuse(call, why)
}

func (pool *loopUnshared) judge(held *loopHeld, kind string) {
	if kind != "unknown" {
		return
	}
	// One suspect stands for all: after a restart of the node, each would spoil an operation.
	for held.isSuspect && len(pool.idle) > 0 && pool.idle[0].isSuspect {
		pool.spawn(pool.idle[0].close)
		pool.idle = pool.idle[1:]
	}
	for _, idle := range pool.idle {
		idle.isSuspect = true
	}
}

func (pool *loopUnshared) release(held *loopHeld, kind string) {
	// After an error, a late response could be taken for that of the next request.
	if loopIsBroken(kind) || len(pool.idle) >= loopIdleMax {
		pool.spawn(held.close)
	} else {
		held.isSuspect = false
		pool.idle = append(pool.idle, held)
	}
}

// One client for all calls. It is suspect if it has long given only errors, and then serves until its successor is open.
type loopShared struct {
	*loopPool
	current      *loopHeld
	openingSince time.Time
}

func (pool *loopShared) assign(call *loopCall) {
	now := time.Now()
	isOpening := !pool.openingSince.IsZero() && now.Sub(pool.openingSince) < pool.node.Timeout*loopPatience
	if (pool.current == nil || pool.current.isSuspect) && !isOpening {
		pool.openingSince = now
		pool.spawn(func() { pool.renew(now) })
	}
	if pool.current != nil {
		pool.start(call, pool.current)
	}
}

func (pool *loopShared) renew(since time.Time) {
	held, why := pool.open()
	pool.lock.Lock()
	if pool.openingSince.Equal(since) {
		pool.openingSince = time.Time{}
	}
	if pool.current == nil {
		for call := range pool.calls {
			if held == nil {
				pool.refuse(call, why)
			} else {
				pool.start(call, held)
			}
		}
	}
	spare := held
	if held != nil && (pool.current == nil || pool.current.isSuspect) {
		spare, pool.current = pool.current, held
	}
	pool.lock.Unlock()
	if spare != nil {
		time.Sleep(pool.limit()) // until its requests have their answers
		spare.close()
	}
}

func (pool *loopShared) judge(held *loopHeld, kind string) {
	switch {
	case !loopIsBroken(kind):
		held.failingSince, held.isSuspect = time.Time{}, false
	case held.failingSince.IsZero():
		held.failingSince = time.Now()
	default:
		held.isSuspect = time.Since(held.failingSince) >= pool.node.Timeout*loopPatience
	}
}

func (pool *loopShared) release(*loopHeld, string) {}

func loopExecute(client Operations, request loopRequest, answer *loopAnswer) (err error) {
	matched := true
	switch request.F {
	case "read":
		value, found, err := client.Read(request.Key)
		if found {
			answer.Value = &value
		}
		return err
	case "write":
		err = client.Write(request.Key, request.Value)
	case "cas":
		type cas interface {
			Cas(key, expected, value string) (bool, error)
		}
		matched, err = loopNeed[cas](client, "Cas(key, expected, value string) (bool, error)").Cas(request.Key, request.Expected, request.Value)
	case "create":
		type create interface {
			Create(key, value string) (bool, error)
		}
		matched, err = loopNeed[create](client, "Create(key, value string) (bool, error)").Create(request.Key, request.Value)
	case "delete":
		err = loopNeed[interface{ Delete(key string) error }](client, "Delete(key string) error").Delete(request.Key)
	case "acquire":
		type acquire interface {
			Acquire(key, owner string, ttl time.Duration) (Acquisition, error)
		}
		able := loopNeed[acquire](client, "Acquire(key, owner string, ttl time.Duration) (Acquisition, error)")
		var got Acquisition
		got, err = able.Acquire(request.Key, request.Owner, request.TTL*time.Millisecond)
		matched, answer.Token, answer.Holder = got.Granted, &got.Token, got.Holder
	case "renew":
		type renew interface {
			Renew(key, owner string, ttl time.Duration) (bool, error)
		}
		able := loopNeed[renew](client, "Renew(key, owner string, ttl time.Duration) (bool, error)")
		matched, err = able.Renew(request.Key, request.Owner, request.TTL*time.Millisecond)
	case "release":
		type release interface {
			Release(key, owner string) (bool, error)
		}
		matched, err = loopNeed[release](client, "Release(key, owner string) (bool, error)").Release(request.Key, request.Owner)
	case "txn":
		answer.Steps, err = loopTransact(client, request.Steps)
	case "status":
		answer.Status, err = loopNeed[interface{ Status() (Status, error) }](client, "Status() (Status, error)").Status()
	default:
		loopQuit("this whitewater.go does not know the operation `%s`", request.F)
	}
	if !matched {
		answer.Type = "mismatch"
	}
	return err
}

func loopTransact(client Operations, asked [][3]string) (done [][]any, err error) {
	steps := make([]Step, len(asked))
	for i, step := range asked {
		steps[i] = Step{IsRead: step[0] == "r", Key: step[1], Element: step[2]}
	}
	if err = loopNeed[interface{ Txn(steps []Step) error }](client, "Txn(steps []Step) error").Txn(steps); err != nil {
		return nil, err
	}
	for _, step := range steps {
		switch {
		case !step.IsRead:
			done = append(done, []any{"append", step.Key, step.Element})
		case step.Elements == nil:
			loopQuit("`Txn` has not set Elements of a read; set it to []string{} if the key is absent")
		default:
			done = append(done, []any{"r", step.Key, step.Elements})
		}
	}
	return done, nil
}

func loopNeed[T any](client any, method string) T {
	able, ok := client.(T)
	if !ok {
		loopQuit("the client has no method `%s`, which the store file needs", method)
	}
	return able
}

// Turns a panic into an error.
func loopGuard(work func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return work()
}

var loopPrinting sync.Mutex

// What was standard output, whose place standard error takes.
var loopOutput = func() *json.Encoder {
	output, err := syscall.Dup(1)
	if err != nil || syscall.Dup3(2, 1, 0) != nil {
		loopQuit("cannot redirect standard output")
	}
	syscall.CloseOnExec(output)
	return json.NewEncoder(os.NewFile(uintptr(output), "answers"))
}()

func (answer loopAnswer) send() {
	if answer.Type == "disconnected" {
		answer.Type = "fail"
	}
	loopPrinting.Lock()
	defer loopPrinting.Unlock()
	if err := loopOutput.Encode(answer); err != nil {
		loopQuit("cannot answer: %v", err)
	}
}

// Ends the program after a mistake of the client, which must not pass for an error of the store.
func loopQuit(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", arguments...)
	os.Exit(1)
}
