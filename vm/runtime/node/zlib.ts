// `node:zlib`.

import { type Buffer, LENGTH_MAX, toBuffer } from "./internal/buffer.ts";
import { Compressor, Decompressor, type Format } from "./internal/deflate.ts";
import { coded, refusals, requireFunction, requireInteger, unsupported } from "./internal/errors.ts";
import { type Callback, legacyClass } from "./internal/host.ts";
import stream from "./stream.ts";

const crc32 = native("crc32");

interface Options {
  level?: number;
  windowBits?: number;
  flush?: number;
  finishFlush?: number;
  maxOutputLength?: number;
  dictionary?: unknown;
  info?: boolean;
}

type Codec = Compressor | Decompressor;
type CodecFactory = (options: Options) => Codec;

const numbered = (first: number, names: string): Record<string, number> =>
  Object.fromEntries(names.split(" ").map((name, at) => [`Z_${name}`, first + at]));

const constants: Record<string, number> = {
  ...numbered(0, "NO_FLUSH PARTIAL_FLUSH SYNC_FLUSH FULL_FLUSH FINISH BLOCK"),
  ...numbered(-6, "VERSION_ERROR BUF_ERROR MEM_ERROR DATA_ERROR STREAM_ERROR ERRNO OK STREAM_END NEED_DICT"),
  ...numbered(-1, "DEFAULT_COMPRESSION NO_COMPRESSION BEST_SPEED"),
  ...numbered(0, "DEFAULT_STRATEGY FILTERED HUFFMAN_ONLY RLE FIXED"),
  Z_BEST_COMPRESSION: 9,
  Z_DEFAULT_LEVEL: -1,
  Z_DEFAULT_CHUNK: 16_384,
  Z_DEFAULT_MEMLEVEL: 8,
  Z_DEFAULT_WINDOWBITS: 15,
  Z_MAX_WINDOWBITS: 15,
};

function refuseOption(name: string, isSet: unknown): void {
  if (isSet) throw unsupported(`the option \`${name}\` of \`node:zlib\``, "omit it, or use a service");
}

const compressor = (format: Format): CodecFactory => options => {
  refuseOption("dictionary", options.dictionary);
  refuseOption("windowBits", (options.windowBits ?? 15) !== 15);
  const level = requireInteger("options.level", options.level ?? -1, -1, 9);
  return new Compressor(format, level < 0 ? undefined : level);
};

const decompressor = (format?: Format): CodecFactory => options => {
  refuseOption("dictionary", options.dictionary);
  return new Decompressor(format, true);
};

function finish(codec: Codec, { finishFlush = constants.Z_FINISH }: Options): Uint8Array {
  return finishFlush === constants.Z_FINISH ? codec.end() : codec.flush();
}

function convert(create: CodecFactory, data: unknown, options: Options = {}): Buffer {
  refuseOption("info", options.info);
  const codec = create(options);
  const output = runtime.joinBytes(codec.write(toBuffer("buffer", data)), finish(codec, options));
  const limit = options.maxOutputLength ?? LENGTH_MAX;
  if (output.byteLength <= limit) return toBuffer("buffer", output);
  throw coded(new RangeError(`Cannot create a Buffer larger than ${limit} bytes`), "ERR_BUFFER_TOO_LARGE");
}

/** Calls back with the result or the error of a function, and does not catch those of the callback. */
function report(run: () => unknown, done: Callback): void {
  let result: unknown;
  try {
    result = run();
  } catch (error) {
    return done(error);
  }
  done(null, result);
}

/** Stands for a call of `flush` among the chunks, so that it keeps its position. */
const FLUSH = toBuffer("buffer", "");

class Zlib extends stream.Transform {
  declare _codec: Codec;
  declare _options: Options;
  declare bytesWritten: number;

  _transform(chunk: Buffer, _: string, done: Callback): void {
    this.bytesWritten += chunk.length;
    report(() => {
      this._output(this._codec.write(chunk));
      if (chunk === FLUSH || this._options.flush) this._output(this._codec.flush());
    }, done);
  }

  _flush(done: Callback): void {
    report(() => this._output(finish(this._codec, this._options)), done);
  }

  _output(bytes: Uint8Array): void {
    if (bytes.length > 0) this.push(toBuffer("chunk", bytes));
  }

  flush(kind?: number | Callback, done?: Callback): void {
    const callback = typeof kind === "function" ? kind : done;
    if (!this.writableEnded) this.write(FLUSH, callback);
    else if (callback) stream.finished(this, { readable: false }, callback);
  }

  close(done?: Callback): void {
    if (done) stream.finished(this, {}, () => done());
    this.destroy();
  }
}

/** Returns the class and the three functions of an operation, such as `Gzip`, `createGzip`, `gzip` and `gzipSync`. */
function operation(name: string, create: CodecFactory): object {
  const Stream: new (options?: Options) => Zlib = legacyClass(
    class extends Zlib {},
    function (this: unknown, options: Options = {}): Zlib {
      if (!(this instanceof Zlib)) return new Stream(options);
      // `flush` means something else to `Transform`.
      Reflect.apply(stream.Transform, this, [{ ...options, flush: undefined }]);
      return Object.assign(this, { _codec: create(options), _options: options, bytesWritten: 0 });
    },
  );
  const verb = name[0].toLowerCase() + name.slice(1);
  return {
    [name]: Stream,
    [`create${name}`]: (options?: Options): Zlib => new Stream(options),
    [`${verb}Sync`]: (data: unknown, options?: Options): Buffer => convert(create, data, options),
    [verb](data: unknown, options: Options | Callback, done?: Callback): void {
      const [given, callback] = typeof options === "function" ? [{}, options] : [options, done!];
      requireFunction("callback", callback);
      report(() => convert(create, data, given), (...outcome: unknown[]) => queueMicrotask(() => callback(...outcome)));
    },
  };
}

const BROTLI =
  "BrotliCompress BrotliDecompress createBrotliCompress createBrotliDecompress " +
  "brotliCompress brotliDecompress brotliCompressSync brotliDecompressSync";

export default {
  ...constants,
  constants,
  crc32: (data: unknown, start: number = 0): number => crc32(toBuffer("data", data), start),
  ...operation("Gzip", compressor("gzip")),
  ...operation("Deflate", compressor("deflate")),
  ...operation("DeflateRaw", compressor("deflate-raw")),
  ...operation("Gunzip", decompressor("gzip")),
  ...operation("Inflate", decompressor("deflate")),
  ...operation("InflateRaw", decompressor("deflate-raw")),
  ...operation("Unzip", decompressor()),
  ...refusals("zlib", BROTLI, "use gzip, or move that code into a service"),
};
