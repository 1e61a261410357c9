// Gives each test file an empty database instead of yours. It must run before the services are imported.

process.env.DATABASE_URL = "memory://";
