<?php
// A site that knows nothing of dgraft. Each request stores its path.
$db = new PDO("sqlite:" . getenv("DATABASE"), null, null, [PDO::ATTR_TIMEOUT => 30]);
http_response_code(500);
$db->prepare("INSERT INTO t VALUES (?)")->execute([substr($_SERVER["REQUEST_URI"], 1)]);
http_response_code(200);
