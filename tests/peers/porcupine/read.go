package main

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// An operation and its arguments. The opcode is the initial of get, put, append, delete or cas.
type input struct {
	key           int
	op            byte
	first, second value
}

// An operation's result. Kinds: d done, f found a value, n comparison failed, u unknown.
type output struct {
	kind  byte
	value value
}

// An interned value with its model state. Index 0 means absent.
type value struct {
	index  int
	stored interface{}
	text   string
}

type history struct {
	limit   time.Duration
	values  []value
	start   int
	appends bool
	events  []porcupine.Event
}

// Parses one history. The header has the timeout in milliseconds, the value and event counts, the initial
// value's index and an append flag. Hex-encoded values follow (index 0 means absent), then the events:
// `call ID KEY OP VALUE VALUE` or `back ID KIND VALUE`.
func read(in *bufio.Reader) (history, error) {
	var limit, values, events, appends int
	var parsed history
	header, err := in.ReadString('\n')
	if err != nil {
		return parsed, err
	}
	_, err = fmt.Sscanf(header, "history %d %d %d %d %d\n", &limit, &values, &events, &parsed.start, &appends)
	if err != nil {
		return parsed, err
	}
	parsed.limit = time.Duration(limit) * time.Millisecond
	parsed.appends = appends == 1
	for index := 0; index < values; index++ {
		line, err := in.ReadString('\n')
		if err != nil {
			return parsed, err
		}
		text, err := hex.DecodeString(strings.TrimSuffix(line, "\n"))
		if err != nil {
			return parsed, err
		}
		var stored interface{} = index
		if parsed.appends {
			stored = stringState(index, string(text))
		}
		parsed.values = append(parsed.values, value{index, stored, string(text)})
	}
	for i := 0; i < events; i++ {
		event, err := parsed.event(in)
		if err != nil {
			return parsed, err
		}
		parsed.events = append(parsed.events, event)
	}
	return parsed, nil
}

func (h *history) event(in *bufio.Reader) (porcupine.Event, error) {
	var id, key, first, second int
	var code rune
	line, err := in.ReadString('\n')
	if err != nil {
		return porcupine.Event{}, err
	}
	if strings.HasPrefix(line, "call") {
		_, err := fmt.Sscanf(line, "call %d %d %c %d %d\n", &id, &key, &code, &first, &second)
		request := &input{key, byte(code), h.values[first], h.values[second]}
		return porcupine.Event{Kind: porcupine.CallEvent, Value: request, Id: id}, err
	}
	_, err = fmt.Sscanf(line, "back %d %c %d\n", &id, &code, &first)
	response := &output{byte(code), h.values[first]}
	return porcupine.Event{Kind: porcupine.ReturnEvent, Value: response, Id: id}, err
}
