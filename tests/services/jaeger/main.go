// A minimal Jaeger for tests: an OTLP receiver, in-memory storage and the query service. Jaeger's all-in-one binary
// includes every storage backend and takes four times as long to build.
//
// It reads its listen addresses from a Jaeger 2 configuration file, and defaults to Jaeger's standard ports.
package main

import (
	"context"
	"flag"
	"io"
	"log"
	"mime"
	"net"
	"net/http"
	"os"

	"github.com/jaegertracing/jaeger/cmd/query/app"
	"github.com/jaegertracing/jaeger/cmd/query/app/querysvc"
	"github.com/jaegertracing/jaeger/model/adjuster"
	"github.com/jaegertracing/jaeger/pkg/metrics"
	"github.com/jaegertracing/jaeger/pkg/telemetery"
	"github.com/jaegertracing/jaeger/pkg/tenancy"
	"github.com/jaegertracing/jaeger/plugin/storage/memory"
	translator "github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/jaeger"
	"go.opentelemetry.io/collector/component/componentstatus"
	"go.opentelemetry.io/collector/config/confignet"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"gopkg.in/yaml.v3"
)

type endpoint struct {
	Endpoint string `yaml:"endpoint"`
}

// The listen addresses in Jaeger's configuration.
type configuration struct {
	Extensions struct {
		Query struct {
			HTTP endpoint `yaml:"http"`
			GRPC endpoint `yaml:"grpc"`
		} `yaml:"jaeger_query"`
	} `yaml:"extensions"`
	Receivers struct {
		OTLP struct {
			Protocols struct {
				GRPC endpoint `yaml:"grpc"`
				HTTP endpoint `yaml:"http"`
			} `yaml:"protocols"`
		} `yaml:"otlp"`
	} `yaml:"receivers"`
}

func main() {
	file := flag.String("config", "", "a configuration `file` of Jaeger 2, of which the addresses count")
	flag.Parse()
	config := read(*file)
	store := memory.WithConfiguration(memory.Configuration{MaxTraces: 100_000})
	receiver := &receiver{store: store}
	go serveGRPC(config.Receivers.OTLP.Protocols.GRPC.Endpoint, receiver)
	go serveHTTP(config.Receivers.OTLP.Protocols.HTTP.Endpoint, receiver)
	serveQueries(config, store)
	select {}
}

func read(file string) configuration {
	var config configuration
	host := os.Getenv("JAEGER_LISTEN_HOST")
	if host == "" {
		host = "127.0.0.1"
	}
	config.Extensions.Query.HTTP.Endpoint = net.JoinHostPort(host, "16686")
	config.Extensions.Query.GRPC.Endpoint = net.JoinHostPort(host, "16685")
	config.Receivers.OTLP.Protocols.GRPC.Endpoint = net.JoinHostPort(host, "4317")
	config.Receivers.OTLP.Protocols.HTTP.Endpoint = net.JoinHostPort(host, "4318")
	if file == "" {
		return config
	}
	text, err := os.ReadFile(file)
	must(err)
	must(yaml.Unmarshal(text, &config))
	return config
}

// receiver writes incoming spans to the store.
type receiver struct {
	ptraceotlp.UnimplementedGRPCServer
	store *memory.Store
}

// Export accepts spans from OTLP clients.
func (r *receiver) Export(ctx context.Context, request ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	return ptraceotlp.NewExportResponse(), r.write(ctx, request.Traces())
}

func (r *receiver) write(ctx context.Context, traces ptrace.Traces) error {
	batches, err := translator.ProtoFromTraces(traces)
	if err != nil {
		return err
	}
	for _, batch := range batches {
		for _, span := range batch.Spans {
			if span.Process == nil {
				span.Process = batch.Process
			}
			if err := r.store.WriteSpan(ctx, span); err != nil {
				return err
			}
		}
	}
	return nil
}

// ServeHTTP accepts OTLP over HTTP, in either encoding.
func (r *receiver) ServeHTTP(answer http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	exported := ptraceotlp.NewExportRequest()
	kind, _, _ := mime.ParseMediaType(request.Header.Get("Content-Type"))
	if err == nil && kind == "application/json" {
		err = exported.UnmarshalJSON(body)
	} else if err == nil {
		err = exported.UnmarshalProto(body)
	}
	if err == nil {
		err = r.write(request.Context(), exported.Traces())
	}
	if err != nil {
		http.Error(answer, err.Error(), http.StatusBadRequest)
	}
}

func serveGRPC(address string, receiver *receiver) {
	listener, err := net.Listen("tcp", address)
	must(err)
	server := grpc.NewServer(grpc.MaxRecvMsgSize(64 << 20))
	ptraceotlp.RegisterGRPCServer(server, receiver)
	must(server.Serve(listener))
}

func serveHTTP(address string, receiver *receiver) {
	routes := http.NewServeMux()
	routes.Handle("/v1/traces", receiver)
	must(http.ListenAndServe(address, routes))
}

func serveQueries(config configuration, store *memory.Store) {
	options := &app.QueryOptions{}
	options.HTTP.Endpoint = config.Extensions.Query.HTTP.Endpoint
	options.GRPC.NetAddr.Endpoint = config.Extensions.Query.GRPC.Endpoint
	options.GRPC.NetAddr.Transport = confignet.TransportTypeTCP
	service := querysvc.NewQueryService(store, store, querysvc.QueryServiceOptions{
		Adjuster: adjuster.Sequence(querysvc.StandardAdjusters(0)...),
	})
	settings := telemetery.Setting{
		Logger:         zap.NewNop(),
		TracerProvider: noop.NewTracerProvider(),
		Metrics:        metrics.NullFactory,
		ReportStatus:   func(*componentstatus.Event) {},
	}
	server, err := app.NewServer(service, nil, options, tenancy.NewManager(&tenancy.Options{}), settings)
	must(err)
	must(server.Start())
}

// must exits on an error and prints it, so that it appears in the test's output.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
