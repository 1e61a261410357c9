// Keys that were generated for these tests, and randomized results that OpenSSL computed with them for "message".

export const rsa = `-----BEGIN PRIVATE KEY-----
MIICdgIBADANBgkqhkiG9w0BAQEFAASCAmAwggJcAgEAAoGBAK3x5x+FJRHO+KRT
cbNbJ5YURijSwtz7FP9enxP24AfePqzz31o8ysVjgCwhyMLdznc1+EPQ989lV8GU
rLESLCnwb+9AN1jtg6HHtlteiZ8uL9vSfIDMYGMIYwpDi/LnLj0wHal2xCWvzZkG
lEdji0eKR8SGL3BOuUTsxMnhTkI1AgMBAAECgYBNMMtLDo/rvjhS3ADaAfqoPCkC
Vr1IyVeBF+FqP6UdeL/Bipu0dMPbIpOvgfKQn1PPTTD2D1bZP3TZH/wevBzCaGzc
fP82hbmnVTivjRvUujWeEsuAt0iIwDvJYzRejVpo6/4ZNn3XKwYhvpPHxF3kNMX3
AdjFwxRXBI+1I6o2wQJBANfg2xOXrcFm015Vr7im98aabUhbmbVQsVXAqEQf6jyh
YcyfhehrXjXv37+U7J7x85oF9gacZYYJjUTt/TZ/T2UCQQDORexBt4TAGwlYQb2r
FY9CYbucFJDoYUiAn4i+9tdHRvRrSp3ecHXsTapypxlG4JrIej/f9CdQVJOaFVWV
zYKRAkAIaoi/88rfXl3hMKAAJ+pDAOQ/zOpqKjIvsKoetcvQ/02rx5BV5lGu8qIb
evfann4rxA26ZkCDAD5UsJ6NkFsNAkBX4e6gqSHD/0Dh+1Bl3c+lhqI6A4EhoKEV
O+M1CVH7Kj3koGvWY6+6N/TQ2GSqj/MiSwN/1TQSw5YHZeOK6X4hAkEAt39li+Q5
Jmo0/PAUhR1VjcT6m8Qv0kTTrEtZRrjK55etXd0aq8ieS9YS6MPKi19DEWGcj1mI
lTCKVBPxgMJZTA==
-----END PRIVATE KEY-----
`;

export const certificate = `-----BEGIN CERTIFICATE-----
MIIB+jCCAWOgAwIBAgIUTTINDjWr8MS19wUUtpVVdo24eD4wDQYJKoZIhvcNAQEL
BQAwDzENMAsGA1UEAwwEdGVzdDAeFw0yNjEyMjkwMzIzMDJaFw0yNjEyMzAwMzIz
MDJaMA8xDTALBgNVBAMMBHRlc3QwgZ8wDQYJKoZIhvcNAQEBBQADgY0AMIGJAoGB
AK3x5x+FJRHO+KRTcbNbJ5YURijSwtz7FP9enxP24AfePqzz31o8ysVjgCwhyMLd
znc1+EPQ989lV8GUrLESLCnwb+9AN1jtg6HHtlteiZ8uL9vSfIDMYGMIYwpDi/Ln
Lj0wHal2xCWvzZkGlEdji0eKR8SGL3BOuUTsxMnhTkI1AgMBAAGjUzBRMB0GA1Ud
DgQWBBQKJ1ttKGD+5lgux/Th4xCY6sRl5DAfBgNVHSMEGDAWgBQKJ1ttKGD+5lgu
x/Th4xCY6sRl5DAPBgNVHRMBAf8EBTADAQH/MA0GCSqGSIb3DQEBCwUAA4GBAKyv
dhObH/c67C8nOmB8cds7/5iabvbV9Z/CSEdkWkK3Cc99T692874o6OccmlMYYqQu
UjYl225r32YsLeuAqrkaljddWsTsX6cbKKN+aIjPZTR94S64fTLMxv3x4wbzAzGS
YaT2iWEBiWV060GFWgCdfR5q/m01WXMDhQAJrk2h
-----END CERTIFICATE-----
`;

export const curves = {
  "P-256": {
    "kty": "EC",
    "x": "m3loNWSYPoSmSIqwOZQbglBS2AOtn56yNeauGSLCyto",
    "y": "A4i3v5jqX4BobeRvMKeNQakurgrP3DWOQhDRNt_BuZ8",
    "crv": "P-256",
    "d": "GACv2Bm9Sae0ReqXlSighyRPbGhebJ9-pLP5iYXuKUI"
  },
  "P-384": {
    "kty": "EC",
    "x": "bsJa0tn2YtXoNg_OljYcLW3zetpP_cJI8oYTCPOpx4yzAzLyIpmhnDHO43OK0ajp",
    "y": "oYWDjT5CJh3WQv8L5hlpv9egYQPV6bxQxjTNa-hvqpkTlXOn_hbVAaB-uQ9ZkyCZ",
    "crv": "P-384",
    "d": "wWp-n3-r0TU28S0MXCDKkDNh7bMF5tas0t9vhA4F-aW3QbJ0FnOeRO_gE_88pt-W"
  },
  "P-521": {
    "kty": "EC",
    "x": "AIAYovOuwCk9kh8pDaNBRPZQx1dHrJhZpla-qljNlQTnGrwKNWtEDLCJUROXGEGJlzoIop8gwAJ55Q1Ffq2XlfFq",
    "y": "AVong-Uz34RTRvy7hQbdxXjpxXAMeCwJum-94PdazWA8iWu9MT5gkhBvgXVFAzoyBtQ4SvUVV9watsONG85AZcsl",
    "crv": "P-521",
    "d": "AMUsZ2Qrr2-kW1A9nmEklak90eia7_s5oVZHMjtIQ0HtJXKqIQkpl2nmr2rAAgwlfNJM37x4amBimPr_O2aCo0fO"
  },
  "Ed25519": {
    "crv": "Ed25519",
    "d": "4fOSNi-rr3rWDFat10SwjsFvfXEF7JI0wJkrpEDVYi8",
    "x": "l0VoJydwgerWpnfZEUmkTpI1yd16rUnbPqE-tksy6hI",
    "kty": "OKP"
  },
  "X25519": {
    "crv": "X25519",
    "d": "qD17Ios7-LT3oxJub1FNgZbYnq2PKMcksHn7YtMUJXs",
    "x": "hSt4b1pFQOs5tYjA0Un0xZAk_9ln478uLw9-kjlPsxg",
    "kty": "OKP"
  }
};

export const fromOpenSsl = {
  "pss": "WmZKYCJQWyUPUYJvUnEZahF9PYFypzajUdx2eJbqWJdyLZUSp70C5710a2TtaihcMuOnDO6O+l3GVZWSTzU30zH2Td9g3URl4EzT6cqbxXki6aMwTbgzXwf07Cc/SGNm81mJMk29FVSgj5v7z9kREjxipwWuldPOibbUNuQD0Es=",
  "oaep": "bgOoHjvq4aeXzwQlFj5W3aLVTQdWHPiuc2mqsnVD3iu72YfXolNGQUwPQkTJ/GycPi6RS6LqSlcj854x7ei8AqnfJa8zIFZLAYcropim/iH48MFpie+l5aR55jVVh2Ir3JI4c080duvAT3J2H2LGUhjSgdG2wvFVzW20/KYz7ZA=",
  "ecdsaDer": "MIGIAkIBYXMvSSlkKW9pzy6WDlvbVVwTcqTML4bwWLBVB3DkGn2eLMFn4wXTrYhJOL44scYZ67eaUNUZCP0nFSEl5PPz8yoCQgCy33wkWVEy81OC8v7KBrdl7kIIXtyMKzay/mJHb9IaidXL2AEpl3uFy2bS2D+lkMaqvnw/yvotwJgwf9R08TMJOg==",
  "ecdsa": "zreQEmOW4q9ISYAHWaXrMw6fidpYatkjM14AQaHvVJ5T2j8ywNBBhQfeIuZnTOBrUlmjAoeJmo06QZ4dni4hww=="
};
